//go:build !js

package main

import "raftworkbook/common/lab"

var runLab = lab.CommandOn
