// Package browser tests the site and the player in a real browser.
//
// .ci/run runs only two kinds of these tests for every change: those named TestSmoke_, and those named TestStatic_,
// which check the site's files and the player's frames without opening a page.
package browser
