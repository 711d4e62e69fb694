// Package server has the commands that run one server, or work with its files, on its own host.
package server
