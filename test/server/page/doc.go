// Package page opens the web page of real servers in a real browser: Debian's chromium, without a window. The tests are
// skipped without it.
//
// To look at the page, write pictures of it:
//
//	go test ./test/server/page -run TestPictures -page.pictures /tmp/pictures
package page
