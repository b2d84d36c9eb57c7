// Package browser tests the page of package player in a real browser. It's a module of its own, because nothing else
// needs a browser.
package browser
