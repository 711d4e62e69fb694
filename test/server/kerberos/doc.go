// Package kerberos tests logins with Kerberos: real servers and clients of zkctl and of Apache, with MIT's KDC on loopback.
package kerberos
