//go:build !linux

package main

import "time"

func processTime(int) (time.Duration, error) { return 0, errRemoteServer }
