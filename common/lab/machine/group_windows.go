package machine

import (
	"errors"
	"math"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Windows has no signal that pauses a process. These two functions aren't documented, but debuggers depend on them.
var (
	ntdll          = windows.NewLazySystemDLL("ntdll.dll")
	suspendProcess = ntdll.NewProc("NtSuspendProcess")
	resumeProcess  = ntdll.NewProc("NtResumeProcess")
)

const (
	killedCode  = math.MaxInt32   // the exit code of a killed process
	killTimeout = 5 * time.Second // how long to wait for a killed group's processes to exit
)

// A group is a process and its descendants, held in a Windows job object. Windows kills them when the job's handle is
// closed, so they exit with the lab even if they are paused.
type group struct {
	cmd *exec.Cmd

	mu     sync.Mutex
	job    windows.Handle // set to 0 by Wait, because Windows reuses handles
	paused bool           // prevents nested suspends, each of which would need its own resume
}

// startGroup starts cmd in a new group.
func startGroup(cmd *exec.Cmd) (Process, error) {
	job, err := newJob()
	if err != nil {
		return nil, err
	}

	// Start the process suspended, so that it can't spawn children before it joins the job. The new process group
	// ensures that Ctrl-C at the console reaches only the lab.
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_SUSPENDED | windows.CREATE_NEW_PROCESS_GROUP}
	if err := cmd.Start(); err != nil {
		windows.CloseHandle(job)
		return nil, err
	}

	g := &group{cmd: cmd, job: job, paused: true}
	if err := errors.Join(g.enterJob(), g.Resume()); err != nil {
		cmd.Process.Kill()
		g.Wait()
		return nil, err
	}
	return g, nil
}

func newJob() (windows.Handle, error) {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return 0, err
	}

	limits := new(windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION)
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
	var pinner runtime.Pinner // limits is passed as a uintptr, so it must not move
	pinner.Pin(limits)
	defer pinner.Unpin()

	_, err = windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(limits)), uint32(unsafe.Sizeof(*limits)))
	if err != nil {
		windows.CloseHandle(job)
		return 0, err
	}
	return job, nil
}

func (g *group) enterJob() error {
	process, err := windows.OpenProcess(windows.PROCESS_SET_QUOTA|windows.PROCESS_TERMINATE, false, uint32(g.PID()))
	if err != nil {
		return err
	}
	defer windows.CloseHandle(process)
	return windows.AssignProcessToJobObject(g.job, process)
}

func (g *group) Pause() error { return g.setPaused(true, suspendProcess) }

func (g *group) Resume() error { return g.setPaused(false, resumeProcess) }

func (g *group) setPaused(paused bool, change *windows.LazyProc) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.job == 0 {
		return os.ErrProcessDone
	}
	if g.paused == paused {
		return nil
	}
	g.paused = paused

	pids, err := g.pids()
	for _, pid := range pids {
		err = errors.Join(err, callWithProcess(change, pid))
	}
	return err
}

func callWithProcess(function *windows.LazyProc, pid uintptr) error {
	process, err := windows.OpenProcess(windows.PROCESS_SUSPEND_RESUME, false, uint32(pid))
	if err != nil {
		return err
	}
	defer windows.CloseHandle(process)

	if status, _, _ := function.Call(uintptr(process)); status != 0 {
		return windows.NTStatus(status)
	}
	return nil
}

// pids lists the processes of the job that haven't exited.
func (g *group) pids() ([]uintptr, error) {
	list := new(struct { // JOBOBJECT_BASIC_PROCESS_ID_LIST
		_, count uint32
		pids     [256]uintptr
	})
	var pinner runtime.Pinner // list is passed as a uintptr, so it must not move
	pinner.Pin(list)
	defer pinner.Unpin()

	err := windows.QueryInformationJobObject(g.job, windows.JobObjectBasicProcessIdList,
		uintptr(unsafe.Pointer(list)), uint32(unsafe.Sizeof(*list)), nil)
	return list.pids[:list.count], err
}

func (g *group) Kill() {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.job != 0 {
		windows.TerminateJobObject(g.job, killedCode)
	}
}

func (g *group) PID() int { return g.cmd.Process.Pid }

// Wait waits for the main process to exit and then kills the rest of the group.
func (g *group) Wait() Exit {
	g.cmd.Wait() // the result is read from ProcessState below
	g.Kill()

	g.mu.Lock()
	defer g.mu.Unlock()

	for began := time.Now(); time.Since(began) < killTimeout; time.Sleep(time.Millisecond) {
		if left, _ := g.pids(); len(left) == 0 {
			break
		}
	}
	windows.CloseHandle(g.job)
	g.job = 0

	if g.cmd.ProcessState.ExitCode() == killedCode {
		return Exit{Code: -1, Text: "killed"}
	}
	return Exit{Code: g.cmd.ProcessState.ExitCode(), Text: g.cmd.ProcessState.String()}
}
