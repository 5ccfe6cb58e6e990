package quorlite

// SetResultBufferBytes lets a test reach the streamed part of a result without decoding 32 MiB first, which is slow
// with the race detector. Call it before the first connection.
func (c *Connector) SetResultBufferBytes(sizeBytes int) { c.config.resultBufferBytes = sizeBytes }
