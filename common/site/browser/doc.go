// Package browser tests the site and the player in a real browser.
package browser
