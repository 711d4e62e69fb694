// Package lists has the operations on slices that package slices lacks. None of them changes the elements that it gets.
package lists

import (
	"slices"
	"strings"
)

// Map converts each element. Only nil becomes nil, because JSON tells it from an empty list.
func Map[From, To any](all []From, convert func(From) To) (out []To) {
	if all != nil {
		out = make([]To, len(all))
	}
	for i := range all {
		out[i] = convert(all[i])
	}
	return out
}

// Flat joins the parts of all elements.
func Flat[From, To any](all []From, parts func(From) []To) []To {
	return slices.Concat(Map(all, parts)...)
}

// Filter returns the elements that match, or nil.
func Filter[T any](all []T, match func(T) bool) (out []T) {
	for _, e := range all {
		if match(e) {
			out = append(out, e)
		}
	}
	return out
}

// Count returns how many elements match.
func Count[T any](all []T, match func(T) bool) int { return len(Filter(all, match)) }

// First returns the first element that matches, or the zero value.
func First[T any](all []T, match func(T) bool) (found T) {
	if at := slices.IndexFunc(all, match); at >= 0 {
		found = all[at]
	}
	return found
}

// Add appends the elements that the list does not have yet.
func Add[T comparable](list []T, more ...T) []T {
	for _, e := range more {
		if !slices.Contains(list, e) {
			list = append(list, e)
		}
	}
	return list
}

// Unique returns each element once, at its first position.
func Unique[T comparable](all []T) []T { return Add(nil, all...) }

// Groups collects values under their keys. It keeps the order of both, and drops repeated values. The zero value is empty.
type Groups struct {
	Keys   []string
	Values map[string][]string
}

// Add puts a value under each of the keys.
func (g *Groups) Add(value string, keys ...string) {
	if g.Values == nil {
		g.Values = make(map[string][]string)
	}
	for _, key := range keys {
		g.Keys, g.Values[key] = Add(g.Keys, key), Add(g.Values[key], value)
	}
}

// Line returns a key after its values, as in "a, b: key".
func (g *Groups) Line(key string) string { return strings.Join(g.Values[key], ", ") + ": " + key }

// Commonest returns the first of the elements whose key is the most frequent one, and how many have that key.
func Commonest[T any, K comparable](all []T, key func(T) K) (best T, most int) {
	for _, e := range all {
		if n := Count(all, func(o T) bool { return key(o) == key(e) }); n > most {
			best, most = e, n
		}
	}
	return best, most
}

// Last returns the last element that matches, or the zero value.
func Last[T any](all []T, match func(T) bool) (found T) {
	if all = Filter(all, match); len(all) > 0 {
		found = all[len(all)-1]
	}
	return found
}
