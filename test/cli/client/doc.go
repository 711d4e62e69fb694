// Package client tests pkg/client with servers of zkctl and of Apache ZooKeeper.
package client
