// Package smalldisk runs servers on small file systems, under clients that write as fast as they can.
package smalldisk
