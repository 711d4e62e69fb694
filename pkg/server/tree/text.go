package tree

import (
	"bytes"
	"encoding/binary"
)

// A text is a slot with the name and the data of a znode:
//
//	length of the name (2 bytes) | length of the data (2) | name | data
//
// A long name or long data is a Go slice in longs. The text then has its index (4 bytes).
const (
	textPage = 1 << 15 // bytes
	textUnit = 8       // size and place of a slot are multiples of it
	textMax  = 2048    // the largest slot
	nameMax  = 1000    // the longest name in a slot
	textHead = 4
	indexLen = 4

	longText = 0xffff // instead of a length
	nullText = 0xfffe

	pageUnits = textPage / textUnit
)

// text returns the slot of a text, and what follows it.
func (m *memory) text(i uint32) []byte { return tail(m.texts.at(i/pageUnits), i%pageUnits*textUnit) }

func (m *memory) name(r *record) []byte {
	b := m.text(r.text)
	n := int(binary.LittleEndian.Uint16(b))
	if n == longText {
		return m.longs.at(binary.LittleEndian.Uint32(b[textHead:]))
	}
	return b[textHead : textHead+n : textHead+n]
}

// dataStart returns the offset of the data in a text.
func dataStart(text []byte) int {
	n := int(binary.LittleEndian.Uint16(text))
	if n == longText {
		n = indexLen
	}
	return textHead + n
}

// textSize returns the size of a text.
func textSize(text []byte) int {
	at, n := dataStart(text), int(binary.LittleEndian.Uint16(text[2:]))
	switch n {
	case nullText:
		n = 0
	case longText:
		n = indexLen
	}
	return at + n
}

func (m *memory) data(r *record) []byte {
	b := m.text(r.text)
	at, n := dataStart(b), int(binary.LittleEndian.Uint16(b[2:]))
	switch n {
	case nullText:
		return nil
	case longText:
		return m.longs.at(binary.LittleEndian.Uint32(b[at:]))
	}
	return b[at : at+n : at+n]
}

// textClasses returns the sizes of slots for texts. They grow by 8 bytes, later by about 7 %,
// and fill a page.
func textClasses() []class {
	var list []class
	for size := 2 * textUnit; size < textMax; {
		slots := textPage / size
		list = append(list, class{size: uint32(size), slots: uint32(slots)})
		next := max(size+textUnit, size+size/14)
		size = textPage / (textPage / next) / textUnit * textUnit
	}
	return append(list, class{size: textMax, slots: textPage / textMax})
}

// classOf has the class for each size in units.
var classOf = func() (of [textMax/textUnit + 1]uint8) { //nolint:gochecknoglobals // constant
	class, list := 0, textClasses()
	for i := range of {
		if i*textUnit > int(list[class].size) {
			class++
		}
		of[i] = uint8(class)
	}
	return of
}()

func classOfSize(size int) uint8 { return classOf[(size+textUnit-1)/textUnit] }

// newText reserves a slot for a text.
func (s *store) newText(size int) (i uint32, b []byte) {
	number := classOfSize(size)
	page, slot := s.textSlots.take(number, s.epoch)
	at := slot * s.textSlots.classes[number].size
	return page*pageUnits + at/textUnit, writable(&s.texts, &s.textSlots, page, s.epoch)[at:]
}

// addText stores a name and data. With keep, long data is not copied.
func (s *store) addText(name string, data []byte, keep bool) uint32 {
	at := textHead + len(name)
	if len(name) > nameMax {
		at = textHead + indexLen
	}
	i, b := s.newText(at + storedLen(at, data))
	if len(name) > nameMax {
		binary.LittleEndian.PutUint16(b, longText)
		binary.LittleEndian.PutUint32(b[textHead:], s.addLong([]byte(name)))
	} else {
		binary.LittleEndian.PutUint16(b, uint16(len(name)))
		copy(b[textHead:], name)
	}
	s.putData(b, at, data, keep)
	return i
}

// storedLen returns the number of bytes that data needs in a text, from the offset at on.
func storedLen(at int, data []byte) int {
	if at+len(data) > textMax {
		return indexLen
	}
	return len(data)
}

// putData writes data and its length into a text, from the offset at on.
func (s *store) putData(b []byte, at int, data []byte, keep bool) {
	n := uint16(len(data))
	switch {
	case data == nil:
		n = nullText
	case at+len(data) > textMax:
		if !keep && !s.adopts {
			data = bytes.Clone(data)
		}
		n = longText
		binary.LittleEndian.PutUint32(b[at:], s.addLong(data))
	default:
		copy(b[at:], data)
	}
	binary.LittleEndian.PutUint16(b[2:], n)
}

// setData replaces the data of a znode, in place if no snapshot has it and it fits.
func (s *store) setData(i uint32, data []byte) {
	r := s.edit(i)
	old := s.text(r.text)
	at := dataStart(old)
	if binary.LittleEndian.Uint16(old[2:]) == longText {
		s.dropLong(binary.LittleEndian.Uint32(old[at:]))
	}
	size := at + storedLen(at, data)
	if s.textSlots.owned.has(r.text/pageUnits, s.epoch) && classOfSize(size) == classOfSize(textSize(old)) {
		s.putData(old, at, data, false)
		return
	}
	text, b := s.newText(size)
	copy(b, old[:at])
	s.putData(b, at, data, false)
	s.dropTextSlot(r.text)
	r.text = text
}

func (s *store) addLong(b []byte) uint32 {
	i := s.longNumbers.take()
	s.longs.set(s.epoch, i, b)
	s.longSizes.add(len(b))
	return i
}

func (s *store) dropLong(i uint32) {
	s.longSizes.remove(len(s.longs.at(i)))
	s.longs.set(s.epoch, i, nil)
	s.longNumbers.put(i)
}

func (s *store) dropText(i uint32) {
	name, data := longsOf(s.text(i))
	if name != 0 {
		s.dropLong(name)
	}
	if data != 0 {
		s.dropLong(data)
	}
	s.dropTextSlot(i)
}

func (s *store) dropTextSlot(i uint32) {
	page := i / pageUnits
	size := s.textSlots.classes[s.textSlots.pages.at(page).class].size
	dropSlot(&s.texts, &s.textSlots, page, i%pageUnits*textUnit/size, s.epoch)
}
