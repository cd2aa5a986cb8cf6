package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/charmbracelet/x/term"
	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/platform"
	"github.com/chronik-io/chronik/internal/textfile"
)

// NewPassword is the source of a new password for a command. It is never an argument, because other users of the machine can see arguments.
type NewPassword struct {
	file string
}

// NewPasswordVariable is the environment variable with a new password.
const NewPasswordVariable = "CHRONIK_NEW_PASSWORD"

// NewPasswordHelp describes the sources of a new password.
const NewPasswordHelp = "The password comes from --password-file, from " + NewPasswordVariable + ", or from a prompt."

// Register adds the flag --password-file.
func (p *NewPassword) Register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&p.file, "password-file", "", "`file` with the password in its first line; - for standard input")
}

// NewPassword returns the password.
func (a *App) NewPassword(ctx context.Context, p NewPassword, user string) (string, error) {
	password, err := a.readPassword(ctx, p, user)
	if err == nil && password == "" {
		err = Usagef("the password is empty")
	}
	return password, err
}

func (a *App) readPassword(ctx context.Context, p NewPassword, user string) (string, error) {
	switch {
	case p.file == "-":
		return firstLine(a.In)
	case p.file != "":
		return ReadPasswordFile(p.file)
	case a.Getenv(NewPasswordVariable) != "":
		return a.Getenv(NewPasswordVariable), nil
	case !a.InTTY:
		return "", Usagef("cannot ask for the password of %s without a terminal", user).WithNext("--password-file FILE   (or - for standard input)")
	}
	in := bufio.NewReader(a.In)
	first, err := a.ask(ctx, in, "New password of "+user+": ")
	if err != nil {
		return "", err
	}
	again, err := a.ask(ctx, in, "Again: ")
	if err == nil && again != first {
		err = Usagef("the passwords differ")
	}
	return first, err
}

// Password asks for the password with which a user logs in, once.
func (a *App) Password(ctx context.Context, user string) (string, error) {
	if a.password == "" {
		var err error
		if a.password, err = a.ask(ctx, bufio.NewReader(a.In), "Password of "+user+": "); err != nil {
			return "", err
		}
	}
	return a.password, nil
}

// ask reads a password from the terminal without echo. in replaces the terminal in tests.
func (a *App) ask(ctx context.Context, in *bufio.Reader, prompt string) (string, error) {
	fmt.Fprint(a.Err, Printable(prompt))
	defer fmt.Fprintln(a.Err)
	if f, ok := a.In.(*os.File); ok {
		return readHidden(ctx, f.Fd())
	}
	return firstLine(in)
}

// readHidden reads a line from a terminal without echo. When ctx ends, as with Ctrl-C, it restores the echo.
func readHidden(ctx context.Context, terminal uintptr) (string, error) {
	before, err := term.GetState(terminal)
	if err != nil {
		return "", fmt.Errorf("read password: %w", err)
	}
	type result struct {
		line []byte
		err  error
	}
	done := make(chan result, 1)
	go func() { // it may wait until the process ends
		b, err := term.ReadPassword(terminal)
		done <- result{b, err}
	}()
	select {
	case r := <-done:
		if r.err != nil {
			return "", fmt.Errorf("read password: %w", r.err)
		}
		return string(r.line), nil
	case <-ctx.Done():
		return "", errors.Join(ctx.Err(), term.Restore(terminal, before))
	}
}

// ReadPasswordFile returns the first line of a file that others cannot read.
func ReadPasswordFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", Usagef("read password: %v", err)
	}
	defer func() { _ = f.Close() }() // it was only read
	info, err := f.Stat()
	if err != nil {
		return "", fmt.Errorf("read password: %w", err)
	}
	if platform.Permissions(info)&0o007 != 0 {
		return "", Usagef("%s is world-readable", path).WithNext("chmod 600 %s   (or --password-file - < %s)", Quote(path), Quote(path))
	}
	return firstLine(f)
}

// maxPasswordBytes is the length of the longest password.
const maxPasswordBytes = 64 << 10

func firstLine(r io.Reader) (string, error) {
	in, ok := r.(*bufio.Reader)
	if !ok {
		in = bufio.NewReader(io.LimitReader(r, maxPasswordBytes+1))
	}
	line, err := in.ReadString('\n')
	if err != nil && err != io.EOF {
		return "", fmt.Errorf("read password: %w", err)
	}
	if len(line) > maxPasswordBytes {
		return "", Usagef("read password: the line is longer than %s", Bytes(maxPasswordBytes))
	}
	text, err := textfile.Decode([]byte(line))
	if err != nil {
		return "", Usagef("read password: %v", err)
	}
	return strings.TrimRight(string(text), "\r\n"), nil
}
