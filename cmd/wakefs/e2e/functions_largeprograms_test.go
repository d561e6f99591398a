package e2e

import (
	"fmt"
	"strings"
	"testing"
)

// runningScript returns a script that runs a program, with the arriving file as its last argument.
func runningScript(directive, program string, args ...string) string {
	return fmt.Sprintf(`//wake:on arrive /in/*
//wake:allow run %[2]s
//wake:attempts 1
%[1]s
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	return c.Command(%[2]q, append(%#[3]v, e.Path)...).Run()
}
`, directive, program, args)
}

// Chromium needs the flags that it needs in any container, and the folder that its error names.
func TestChromiumPrints(t *testing.T) {
	flags := allowRun(t, "chromium", "pdftotext")
	const page = `<script>document.write("Invoice ", 6 * 7)</script>`
	src := runningScript("//wake:budget memory=2GiB", "chromium", "--headless", "--no-sandbox", "--disable-gpu",
		"--print-to-pdf=/out/a.pdf")
	dir := t.TempDir()
	saveFiles(t, dir, map[string]string{"print.go": src, "a.html": page})
	_, stderr, _ := runWakefs(t, "function", "test", dir+"/print.go", "--file", dir+"/a.html")
	if !strings.Contains(stderr, "//wake:allow path /etc/chromium.d,") {
		t.Errorf("the error does not name the folder: %s", stderr)
	}

	n := startNode(t, append(flags, "--run-path", "/etc/chromium.d")...)
	n.deploy("print", src)
	n.write("in/a.html", page)
	n.ok("function", "wait")
	if got := produce(t, "", "pdftotext", n.path("out/a.pdf"), "-"); !strings.Contains(got, "Invoice 42") {
		t.Errorf("the document says %q", got)
	}
	n.stop()
}

func TestJupyterExecutesNotebook(t *testing.T) {
	n := startNode(t, append(allowRun(t, "jupyter-nbconvert"), "--allow-loopback")...)
	n.deploy("report", runningScript("//wake:allow loopback", "jupyter-nbconvert", "--execute", "--to=markdown",
		"--ExecutePreprocessor.startup_timeout=600", "--output-dir=/out"))
	n.write("in/a.ipynb", `{"nbformat": 4, "nbformat_minor": 4, "metadata": {}, "cells": [
		{"cell_type": "code", "metadata": {}, "execution_count": null, "outputs": [], "source": "print('total', 6 * 7)"}]}`)
	n.ok("function", "wait")
	if got := produce(t, "", "cat", n.path("out/a.md")); !strings.Contains(got, "total 42") {
		t.Errorf("the report says %q", got)
	}
	n.stop()
}
