//go:build !linux

package stopwatch

func pin(int) {}
