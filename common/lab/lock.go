package lab

import "sync"

// A longLock is a mutex that may be held while time passes. Virtual time stands still while a goroutine waits for a
// sync.Mutex, so its holder would never wake up. The zero value is unlocked.
type longLock struct {
	once sync.Once
	held chan struct{}
}

func (l *longLock) Lock() {
	l.once.Do(func() { l.held = make(chan struct{}, 1) })
	l.held <- struct{}{}
}

func (l *longLock) Unlock() { <-l.held }
