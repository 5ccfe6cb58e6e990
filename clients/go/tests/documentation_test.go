package tests

// These tests run the examples of docs/connecting/go.md as printed, except for the node's address and the clone's path.

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"quorlite/internal/testnode"
)

const repositoryRoot = "../../.."

var codeBlockPattern = regexp.MustCompile("(?ms)^```([a-z,]*)\n(.*?)^```$")

type codeBlock struct {
	language, text string
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(repositoryRoot, path))
	check(t, err)
	return string(data)
}

func readCodeBlocks(t *testing.T) []codeBlock {
	var blocks []codeBlock
	for _, match := range codeBlockPattern.FindAllStringSubmatch(readFile(t, "docs/connecting/go.md"), -1) {
		blocks = append(blocks, codeBlock{language: match[1], text: match[2]})
	}
	return blocks
}

// findCodeBlock returns the first block that contains text, and the block after it.
func findCodeBlock(t *testing.T, text string) (found, next string) {
	t.Helper()
	blocks := readCodeBlocks(t)
	for i, block := range blocks[:len(blocks)-1] {
		if strings.Contains(block.text, text) {
			return block.text, blocks[i+1].text
		}
	}
	t.Fatalf("no code block contains %q", text)
	return "", ""
}

func wantOutput(t *testing.T, dir, script, want string) {
	t.Helper()
	var stderr strings.Builder
	command := exec.Command("sh", "-ec", script)
	command.Dir, command.Stderr = dir, &stderr
	got, err := command.Output()
	if err != nil || string(got) != want {
		t.Fatalf("%s\nprinted %q, want %q: %v\n%s", script, got, want, err, &stderr)
	}
}

func TestFirstProgram(t *testing.T) {
	t.Parallel()
	install, _ := findCodeBlock(t, "go mod edit")
	program, output := findCodeBlock(t, "package main")
	clone, err := filepath.Abs(repositoryRoot)
	check(t, err)
	address := strings.TrimPrefix(testnode.Start(t).URL, "http://")
	program = regexp.MustCompile("localhost:40[01]1").ReplaceAllString(program, address)

	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(program), 0o644))
	wantOutput(t, dir, "go mod init app\n"+strings.ReplaceAll(install, "/path/to/quorlite", clone)+"go run .", output)
}

// The module starts with a requirement for the real go-sqlite3, as an existing application does.
func TestStandIn(t *testing.T) {
	t.Parallel()
	install, _ := findCodeBlock(t, "-replace=github.com/mattn/go-sqlite3")
	clone, err := filepath.Abs(repositoryRoot)
	check(t, err)
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS("testdata/signup")))
	script := "go mod init signup\ngo mod edit -require=github.com/mattn/go-sqlite3@v1.14.58\n" +
		strings.ReplaceAll(install, "/path/to/quorlite", clone) + "go run . " + testnode.Start(t).URL
	wantOutput(t, dir, script, "registered\nalready registered\n")
}

func TestExampleApplication(t *testing.T) {
	t.Parallel()
	commands, output := findCodeBlock(t, "cd examples/go")
	wantOutput(t, repositoryRoot, strings.ReplaceAll(commands, "http://localhost:4001", testnode.Start(t).URL), output)
}

func TestFragmentsAreCopiesOfCompiledCode(t *testing.T) {
	normalize := func(code string) string { return strings.Join(strings.Fields(code), " ") }
	sources := normalize(readFile(t, "examples/go/main.go") + readFile(t, "clients/go/example_test.go"))
	for _, block := range readCodeBlocks(t) {
		isFragment := block.language == "go" && !strings.HasPrefix(block.text, "package main")
		if isFragment && !strings.Contains(sources, normalize(block.text)) {
			t.Errorf("this fragment is not part of an example:\n%s", block.text)
		}
	}
}
