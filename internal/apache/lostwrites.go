package apache

import "fmt"

// FatalErrorsKey is the value of mntr that counts the threads which have died since the start.
const FatalErrorsKey = "unrecoverable_error_count"

// LostWrites says why the transaction log of a running server may have a gap, or returns "". counter returns a value from
// the server's answer to mntr. After a failed write, the server can go on serving from memory, until a restart loses the writes.
func LostWrites(server string, counter func(key string) (int64, bool)) string {
	failures, _ := counter(FatalErrorsKey)
	if failures <= 0 {
		return ""
	}
	return fmt.Sprintf("%s may lack writes on its disk: its unrecoverable_error_count is %d", server, failures)
}
