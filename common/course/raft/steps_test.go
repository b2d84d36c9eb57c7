//go:build ignore

package raft_test
