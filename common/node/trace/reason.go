package trace

import (
	"fmt"
	"regexp"
)

// A Reason explains a decision. It prints as: 2. (§5.3) no entry 4@2.
type Reason struct {
	// Rule is the number of the receiver's step in Figure 2 or 13, such as "2.", or "ignored", "refused" or empty.
	Rule string `json:"rule,omitempty"`
	// Section is one of the paper, such as §5.3, or of the dissertation, such as D§6.2, or empty.
	Section string `json:"section,omitempty"`
	Text    string `json:"text"`
}

// citation is how a core names the rule and the section in front of a reason. That keeps its calls of because short.
var citation = regexp.MustCompile(`^(ignored|refused|\d\.(?: \d\.)*)? ?\(?(D?§[\d.]+)?\)?:? (.*)$`)

// Reasons converts the reasons that a core gives. One that cites in another way is all text.
func Reasons(because []string) []Reason {
	var reasons []Reason
	for _, text := range because {
		var r Reason
		if parts := citation.FindStringSubmatch(text); parts != nil {
			r = Reason{Rule: parts[1], Section: parts[2], Text: parts[3]}
		}
		if r.String() != text {
			r = Reason{Text: text}
		}
		reasons = append(reasons, r)
	}
	return reasons
}

func (r Reason) String() string {
	switch {
	case r.Rule == "" && r.Section == "":
		return r.Text
	case r.Rule == "" || r.Section == "":
		return fmt.Sprintf("%s%s: %s", r.Rule, r.Section, r.Text)
	case r.Rule == "ignored" || r.Rule == "refused":
		return fmt.Sprintf("%s (%s): %s", r.Rule, r.Section, r.Text)
	default:
		return fmt.Sprintf("%s (%s) %s", r.Rule, r.Section, r.Text)
	}
}
