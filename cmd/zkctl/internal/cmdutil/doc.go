// Package cmdutil has the frame of the program: arguments, help, flags and exit statuses.
package cmdutil
