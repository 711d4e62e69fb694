// Package ui has what commands show and ask: tables, JSON and YAML, progress and questions.
package ui
