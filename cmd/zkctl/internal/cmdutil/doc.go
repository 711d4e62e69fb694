// Package cmdutil has what all commands share: the frame of the program, help, exit statuses, flags, the choice of
// servers, and output.
package cmdutil
