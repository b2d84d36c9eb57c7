package player

import (
	"fmt"
	"path"
	"regexp"
	"strings"
)

// The page's modules use only these two forms of import and export, and don't import each other in a cycle.
var (
	importSyntax = regexp.MustCompile(`(?m)^import (\{[^}]*\}) from '(.+)'`)
	exportSyntax = regexp.MustCompile(`(?m)^export ((?:const|class|function\*?|async function) (\w+))`)
)

// bundle makes one script of a module and all that it imports, so that a page can be a single file.
func bundle(name string) string {
	b := bundler{added: map[string]bool{}}
	b.add(name)
	return "const modules = {};\n" + b.script.String()
}

type bundler struct {
	script strings.Builder
	added  map[string]bool
}

// add writes a module after those that it imports. Each gets a block of its own, so their names don't collide.
func (b *bundler) add(name string) {
	if b.added[name] {
		return
	}
	b.added[name] = true

	code := importSyntax.ReplaceAllStringFunc(read(name), func(statement string) string {
		match := importSyntax.FindStringSubmatch(statement)
		imported := path.Join(path.Dir(name), match[2])
		b.add(imported)
		return fmt.Sprintf("const %s = modules[%q];", match[1], imported)
	})

	var exports []string
	for _, match := range exportSyntax.FindAllStringSubmatch(code, -1) {
		exports = append(exports, match[2])
	}

	code = exportSyntax.ReplaceAllString(code, "$1")
	fmt.Fprintf(&b.script, "{\n%s\nmodules[%q] = { %s };\n}\n", code, name, strings.Join(exports, ", "))
}
