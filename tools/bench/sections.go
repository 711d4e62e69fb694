package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A section is a part of the page that starts with a heading of the second level.
type section struct {
	Title string
	Text  string // Markdown, without the heading
}

const (
	sectionMark = "\n## "
	methodTitle = "Method" // the last section
)

// addSection adds a section to the page. Its text must describe its own method.
func (s *suite) addSection(title, text string) {
	s.figures.Sections = append(s.figures.Sections, section{title, strings.TrimSpace(text)})
	s.save()
}

// splitPage returns the text before the first section, and the sections.
func splitPage(page string) (head string, sections []section) {
	pieces := strings.Split(page, sectionMark)
	for _, piece := range pieces[1:] {
		title, text, _ := strings.Cut(piece, "\n")
		sections = append(sections, section{title, strings.TrimSpace(text)})
	}
	return pieces[0], sections
}

// mergePage returns the fresh page, and the sections of the old one that it lacks, in the old order. Each measured section ends
// with origin, so it keeps its date and its version of Apache when others are measured again.
func mergePage(old, fresh, origin string) string {
	_, sections := splitPage(old)
	page, measured := splitPage(fresh)
	find := func(title string) int {
		return slices.IndexFunc(sections, func(s section) bool { return s.Title == title })
	}
	for _, s := range measured {
		if s.Title != methodTitle {
			s.Text += "\n\n" + origin
		}
		if i := find(s.Title); i >= 0 {
			sections[i] = s
		} else if i := find(methodTitle); i >= 0 {
			sections = slices.Insert(sections, i, s)
		} else {
			sections = append(sections, s)
		}
	}
	for _, s := range sections {
		page += sectionMark + s.Title + "\n\n" + s.Text + "\n"
	}
	return page
}

// origin says when, where and how the figures were measured.
func (f *figures) origin() string {
	m := f.Machine
	text := fmt.Sprintf("Measured on %s with %d × %s, %.0f GB and Linux %s", m.Date, m.Cores, m.CPU, float64(m.Memory)/1e9, m.Kernel)
	if m.Apache != "" {
		text += ", beside Apache ZooKeeper " + m.Apache
	}
	return text + ":\n`" + strings.Join(append([]string{"go run ./tools/bench"}, f.Options.Arguments...), " ") + "`."
}

// checkWholeSections returns an error if the parts would replace a section with only some of its rows.
func checkWholeSections(chosen []string) error {
	together := []string{"idle", "restart"}
	missing := slices.DeleteFunc(slices.Clone(together), func(name string) bool { return slices.Contains(chosen, name) })
	if len(missing) > 0 && len(missing) < len(together) {
		return errors.New("-docs: the parts idle and restart write one table; add " + strings.Join(missing, " and ") + " to -parts")
	}
	return nil
}
