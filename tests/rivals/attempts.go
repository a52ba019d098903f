// Runs one work, so that a system's failure costs no other work. A work in which only a rival fails gets a second attempt.

package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

var isOtherBuild bool

func isOurs(system string) bool { return strings.HasPrefix(system, "dunlin") }

// attempt turns a panic into a failed row of the system that was running.
func (w Work) attempt(otherBuild bool) {
	usual := options
	if isOtherBuild = otherBuild; otherBuild {
		options.dunlin = options.beside
	}
	lastStarted = &System{name: "dunlin"} // A panic before any start is no rival's fault.
	defer func() {
		if cause := recover(); cause != nil {
			emit(row(w.name).text("system", lastStarted.name).fail("%v", cause))
			lastStarted.stop()
		}
		options, isOtherBuild = usual, false
	}()
	w.run()
}

// attemptWithEachBuild lets the builds take turns to go first, because a machine's speed drifts.
func (w Work) attemptWithEachBuild() []*Row {
	first := len(allRows)
	if options.beside != "" && options.run%2 == 0 {
		w.attempt(true)
	}
	w.attempt(false)
	if options.beside != "" && options.run%2 != 0 {
		w.attempt(true)
	}
	return allRows[first:]
}

// measure never repeats a work in which Dunlin has failed, because that would hide a fault.
func (w Work) measure() []*Row {
	rows := w.attemptWithEachBuild()
	failed := slices.IndexFunc(rows, (*Row).failed)
	if failed < 0 || slices.ContainsFunc(rows, func(r *Row) bool { return r.failed() && isOurs(cell(r.val["system"])) }) {
		return rows
	}
	cause := fmt.Sprintf("%s: %s", rows[failed].val["system"], rows[failed].val["error"])
	fmt.Fprintf(os.Stderr, "\n%s is repeated, because a rival has failed (%s) ", w.name, cause)
	allRows = allRows[:len(allRows)-len(rows)]
	return w.attemptWithEachBuild()
}
