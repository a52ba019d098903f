// W9: the processor time that a killed peer takes to start from its data directory. It has no rival.
// tests/bench/disk_start.mjs fills the directory, measures the start and checks the messages.

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
)

func workStart() {
	s := Dunlin{voters: 1, sync: "always"}.system()
	if !wanted(s) {
		return
	}
	waitForIdleMachine()
	dir, err := os.MkdirTemp(options.dataDir, "start") // on the disk of the other works
	must(err)
	defer os.RemoveAll(dir)
	resultPath, mib := filepath.Join(dir, "result.json"), max(16, int(scaled(1024)))
	script := exec.Command("node", filepath.Join(options.source, "tests/bench/disk_start.mjs"),
		strconv.Itoa(mib), resultPath)
	script.Env = append(os.Environ(), "DUN_BIN="+options.dunlin, "TMPDIR="+dir)
	script.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} // on which it stops its peer
	r := row("W9").text("system", s.name).count("memory_mib", mib)
	if output, err := script.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "%s", output)
		emit(r.fail("disk_start.mjs: %v", err))
		return
	}
	var result struct{ Seconds, CPUSeconds, BytesRead float64 }
	text, err := os.ReadFile(resultPath)
	must(err)
	must(json.Unmarshal(text, &result))
	gib := result.BytesRead / (1 << 30)
	emit(r.value("read_gib", gib).value("ready_s", result.Seconds).value("cpu_s", result.CPUSeconds).
		value("cpu_s_gib", result.CPUSeconds/gib))
}
