package main

import (
	"bytes"
	"cmp"
	"fmt"
	"html"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// chartDir is the directory of the charts, beside the page.
const chartDir = "benchmarks"

// writeCharts writes a chart for each curve that was measured.
func (f *figures) writeCharts(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	const cpu = "processor time of a request, µs"
	for _, c := range []struct {
		name  string
		chart chart
	}{
		{"znodes", chart{curve: f.Znodes, title: "Cost of a request, by the number of znodes", x: "znodes", y: cpu}},
		{"connections", chart{curve: f.Connections, title: "Cost of a request, by the number of clients", x: "connected clients", y: cpu}},
		{"watches", chart{curve: f.Watches, title: "Cost of a request, by the number of watches", x: "watches", y: cpu}},
		{"snapshot", chart{curve: f.Snapshot, title: "Latency of sets, while snapshots are written and without", x: "percentile", y: "latency, ms", percentiles: true}},
	} {
		if !c.chart.Drawn() {
			continue
		}
		if err := os.WriteFile(filepath.Join(dir, c.name+".svg"), c.chart.svg(), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// Drawn reports whether the curve has enough points for a chart.
func (c curve) Drawn() bool { return len(c.X) > 1 && len(c.Series) > 0 }

// chart is a line chart with logarithmic axes.
type chart struct {
	curve
	title, x, y string
	// percentiles are at distances that show the highest: 90 is as far from 99 as 99 is from 99.9.
	percentiles bool
}

// The size of a chart and the position of its axes, in pixels.
const (
	chartWidth, chartHeight = 760, 380
	plotLeft, plotRight     = 60, 560
	plotTop, plotBottom     = 66, 320
	lineHeight              = 17
)

// The background is part of the chart, so that it can be read on pages of any color.
const chartStyle = `
.back { fill: #ffffff } .text { fill: #1f2328 } .soft { fill: #59636e } .grid { stroke: #d8dee4 }
.line { fill: none; stroke-width: 2.5 } .get { stroke-dasharray: 7 4 }
.zkctl { stroke: #0969da } .apache { stroke: #bc4c00 } .dot { stroke-dasharray: none }
text.zkctl, text.apache { stroke: #ffffff; stroke-width: 5; paint-order: stroke }
text.zkctl { fill: #0969da } text.apache { fill: #bc4c00 }
@media (prefers-color-scheme: dark) {
.back { fill: #0d1117 } .text { fill: #f0f6fc } .soft { fill: #9198a1 } .grid { stroke: #30363d }
.zkctl { stroke: #58a6ff } .apache { stroke: #f0883e }
text.zkctl, text.apache { stroke: #0d1117 }
text.zkctl { fill: #58a6ff } text.apache { fill: #f0883e }
}
`

func (c chart) svg() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%d" height="%d" role="img" font-family="system-ui, sans-serif" font-size="13">`+"\n",
		chartWidth, chartHeight, chartWidth, chartHeight)
	fmt.Fprintf(&b, "<title>%s</title>\n<style>%s</style>\n", html.EscapeString(c.title), chartStyle)
	fmt.Fprintf(&b, `<rect class="back" width="%d" height="%d" rx="6"/>`+"\n", chartWidth, chartHeight)
	text := func(class, anchor string, x, y float64, s string) {
		fmt.Fprintf(&b, `<text class="%s" text-anchor="%s" x="%.1f" y="%.1f">%s</text>`+"\n", class, anchor, x, y, html.EscapeString(s))
	}
	fmt.Fprintf(&b, `<text class="text" font-size="16" font-weight="600" x="16" y="27">%s</text>`+"\n", html.EscapeString(c.title))
	text("soft", "start", 16, 50, c.y)
	text("soft", "middle", (plotLeft+plotRight)/2, plotBottom+45, c.x)
	ticks, yAt := c.yAxis()
	for _, v := range ticks {
		fmt.Fprintf(&b, `<line class="grid" x1="%d" x2="%d" y1="%.1f" y2="%.1f"/>`+"\n", plotLeft, plotRight, yAt(v), yAt(v))
		text("soft", "end", plotLeft-8, yAt(v)+4, tickLabel(v))
	}
	for _, x := range c.X {
		label := count(x)
		if c.percentiles {
			label = strconv.FormatFloat(x, 'f', -1, 64)
		}
		text("soft", "middle", c.xAt(x), plotBottom+20, label)
	}
	for _, s := range c.Series {
		var points []string
		for i, y := range s.Y {
			points = append(points, fmt.Sprintf("%.1f,%.1f", c.xAt(c.X[i]), yAt(y)))
		}
		fmt.Fprintf(&b, `<polyline class="line %s" points="%s"/>`+"\n", classOf(s.Name), strings.Join(points, " "))
	}
	c.labels(yAt, func(s series, y float64) {
		text(strings.TrimSuffix(classOf(s.Name), " get"), "start", c.xAt(c.X[len(s.Y)-1])+12, y+4, s.Name)
	})
	b.WriteString("</svg>\n")
	return b.Bytes()
}

// classOf returns the style of a series: a color for each kind of server, and dashes for the cheaper of two lines.
func classOf(name string) string {
	class := strings.ToLower(name[:strings.IndexAny(name+" ", " ,")])
	if strings.HasSuffix(name, "get") || strings.HasSuffix(name, "no snapshot") {
		class += " get"
	}
	return class
}

// scale returns the position of a value between 0 and 1, on a logarithmic scale.
func scale(v, least, most float64) float64 {
	return (math.Log(v) - math.Log(least)) / (math.Log(most) - math.Log(least))
}

func (c chart) xAt(x float64) float64 {
	least, most := c.X[0], c.X[len(c.X)-1]
	if c.percentiles {
		x, least, most = 100/(100-x), 100/(100-least), 100/(100-most)
	}
	return plotLeft + 20 + scale(x, least, most)*(plotRight-plotLeft-20)
}

// yAxis returns the values with a line, and the function that returns the position of a value.
func (c chart) yAxis() (ticks []float64, at func(float64) float64) {
	least, most := math.Inf(1), 0.0
	for _, s := range c.Series {
		for _, y := range s.Y {
			if y > 0 {
				least, most = min(least, y), max(most, y)
			}
		}
	}
	if most == 0 {
		least, most = 1, 10
	}
	for e := -3; e < 9; e++ {
		for _, n := range []float64{1, 2, 5} {
			ticks = append(ticks, n*math.Pow10(e))
		}
	}
	from, _ := slices.BinarySearchFunc(ticks, least, func(a, b float64) int { return cmp.Compare(a, b*(1+1e-9)) })
	to, _ := slices.BinarySearchFunc(ticks, most, func(a, b float64) int { return cmp.Compare(a, b*(1-1e-9)) })
	ticks = ticks[max(from-1, 0):min(max(to, from)+1, len(ticks))]
	least, most = ticks[0], ticks[len(ticks)-1]
	return ticks, func(y float64) float64 {
		return plotBottom - scale(max(y, least), least, most)*(plotBottom-plotTop)
	}
}

func tickLabel(v float64) string {
	if v >= 1000 {
		return count(v)
	}
	return strconv.FormatFloat(math.Round(v*1000)/1000, 'f', -1, 64)
}

// labels calls draw for each series with the position of its name, beside the end of its line or as close as the other names
// allow.
func (c chart) labels(yAt func(float64) float64, draw func(series, float64)) {
	type label struct {
		s series
		y float64
	}
	var list []label
	for _, s := range c.Series {
		if len(s.Y) > 0 {
			list = append(list, label{s, yAt(s.Y[len(s.Y)-1])})
		}
	}
	slices.SortStableFunc(list, func(a, b label) int { return cmp.Compare(a.y, b.y) })
	for i := 1; i < len(list); i++ {
		list[i].y = max(list[i].y, list[i-1].y+lineHeight)
	}
	limit := float64(plotBottom)
	for i := len(list) - 1; i >= 0; i-- { // those that were moved below the chart
		list[i].y = min(list[i].y, limit)
		limit = list[i].y - lineHeight
	}
	for _, l := range list {
		draw(l.s, l.y)
	}
}
