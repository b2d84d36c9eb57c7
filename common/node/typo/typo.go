// Package typo guesses which name someone meant to type.
package typo

import (
	"slices"
	"strings"
)

// synonyms maps words that people know from other programs to our commands.
var synonyms = map[string]string{
	"set": "put", "write": "put", "read": "get", "rm": "delete", "ls": "list", "keys": "list",
	"start": "restart", "stop": "kill", "crash": "kill", "unpause": "resume", "elect": "lead",
	"leader": "status", "nodes": "status", "info": "status", "disconnect": "isolate", "reconnect": "heal",
	"scenes": "play", "serve": "node", "server": "node", "?": "help", "h": "help", "q": "exit", "quit": "exit",
}

// Hint returns a question such as "did you mean status?" if word resembles any valid names, and otherwise fallback.
func Hint(word string, valid []string, fallback string) string {
	word = strings.ToLower(word)
	for _, resembles := range []func(name string) bool{ // try the strongest kind of match first
		func(name string) bool { return name == word || name == synonyms[word] },
		func(name string) bool { return len(word) >= 3 && strings.HasPrefix(name, word) },
		func(name string) bool { return !isOneLetter(name) && oneTypoApart(word, name) },
	} {
		matches := slices.DeleteFunc(slices.Clone(valid), func(name string) bool { return !resembles(name) })
		if len(matches) > 0 {
			return "did you mean " + strings.Join(slices.Compact(matches), " or ") + "?"
		}
	}
	return fallback
}

// isOneLetter reports whether name is a single letter, apart from a flag's dashes. Being one typo away from such a name
// means nothing, because every other character is.
func isOneLetter(name string) bool { return len(strings.TrimLeft(name, "-")) == 1 }

// oneTypoApart reports whether a and b differ by one wrong, extra or missing letter, or by swapping two adjacent
// letters.
func oneTypoApart(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	if a == "" || b == "" {
		return len(a+b) == 1
	}
	swapped := len(a) >= 2 && a[1:2]+a[:1]+a[2:] == b
	return swapped || a[1:] == b[1:] || a[1:] == b || a == b[1:]
}
