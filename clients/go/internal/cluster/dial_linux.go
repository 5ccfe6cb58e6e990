package cluster

import "syscall"

// tcpUserTimeout is TCP_USER_TIMEOUT in linux/tcp.h. Package syscall defines it for only some architectures.
const tcpUserTimeout = 18

// setUserTimeout makes the connection fail if data stays unacknowledged, which keepalives do not detect.
func setUserTimeout(_, _ string, conn syscall.RawConn) error {
	return conn.Control(func(fd uintptr) {
		// Some sandboxes do not support the option. The system's own timeout then applies.
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, int(deadPeerTimeout.Milliseconds()))
	})
}
