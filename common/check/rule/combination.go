package rule

import (
	"flag"
	"fmt"
	"strings"
	"testing"
)

// Try runs one of the many combinations that a test tries. If the combination fails, Try prints its name and the -run
// flag that runs it alone, and then ends the test. The name becomes part of that flag's regular expression, so it may
// contain only letters, digits, spaces, hyphens, commas and colons.
//
// Thousands of subtests would flood the output of "go test -v", so a combination runs as a subtest only if the -run
// flag contains a slash. To list all the combinations of TestX, use "go test -v -run TestX/".
func Try(t *testing.T, name string, test func(t *testing.T)) {
	if strings.Contains(flag.Lookup("test.run").Value.String(), "/") {
		t.Run(name, test)
		return
	}

	defer func() {
		if t.Failed() {
			fmt.Fprintf(t.Output(), "The combination: %s\nTo run it alone, use go test with: -run '%s/^%[1]s$'\n",
				name, t.Name())
			t.FailNow()
		}
	}()
	test(t)
}
