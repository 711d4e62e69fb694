// Package manual keeps the documentation in step with the code. Its tests generate the pages of docs/reference from the
// source, and check the links in all Markdown files. make golden rewrites the pages.
//
// The page of the commands needs the commands themselves, so a test in cmd/zkctl generates it with [Page].
package manual
