package main

import (
	"bytes"
	"encoding/binary"
	"encoding/json"

	"raftworkbook/stage5-election/api"
)

// encodeCommand encodes a write as entry data, prefixed with a unique number that is later used to find the waiting
// client. Stage 5 uses the entry's index and term for this, but etcd's Propose doesn't return them.
func encodeCommand(number uint64, r api.Request) []byte {
	command := bytes.NewBuffer(binary.LittleEndian.AppendUint64(nil, number))
	encoder := json.NewEncoder(command)
	encoder.SetEscapeHTML(false) // with escaping, a cas with two large values might not fit in a message
	if err := encoder.Encode(r); err != nil {
		panic(err) // unreachable: r was decoded from JSON
	}
	return command.Bytes()
}

// decodeCommand is the inverse of encodeCommand. ok is false if data doesn't contain a write.
func decodeCommand(data []byte) (number uint64, r api.Request, ok bool) {
	if len(data) < 8 {
		return 0, r, false
	}

	number = binary.LittleEndian.Uint64(data)
	r, isWrite := api.DecodeCommand(data[8:])
	return number, r, isWrite
}
