// Command site writes the page with a simulated cluster to a directory. See package common/web/site.
package main

import (
	"context"
	"fmt"

	"github.com/alecthomas/kong"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/web/site"
)

func main() {
	var options struct {
		Dir string `arg:"" help:"The directory to write."`
	}
	command := kong.Parse(&options, kong.Name("site"), kong.UsageOnError())

	w, err := stages.Open(".")
	command.FatalIfErrorf(err)

	err = site.Write(context.Background(), w, options.Dir)
	command.FatalIfErrorf(err)

	fmt.Printf("%s is ready for any host of static files. To try it: python3 -m http.server -d %[1]s\n", options.Dir)
}
