/**
 * Writes to a socket with one system call while nothing is queued. A write through the stream creates a request object
 * and a callback even if the kernel takes all bytes at once. This uses the undocumented `_handle.fd`. Without it, as on
 * Windows, all writes go through the stream.
 */
import { writeSync } from 'node:fs';
import type net from 'node:net';

/** Reading `fd` calls into C++. A handle keeps its descriptor, and a socket drops its handle when it closes. */
const descriptors = new WeakMap<object, number>();

/** Returns -1 if the socket has no descriptor. */
export function descriptorOf(socket: net.Socket): number {
  const handle = (socket as { _handle?: { fd?: number } | null })._handle;
  if (handle === undefined || handle === null) return -1;
  let fd = descriptors.get(handle);
  // A socket that is still resolving its host name gets its descriptor later.
  if (fd === undefined && (fd = handle.fd ?? -1) >= 0) descriptors.set(handle, fd);
  return fd;
}

/** Behaves like `socket.write` on a connected socket. */
export function writeDirectly(socket: net.Socket, bytes: Uint8Array): boolean {
  if (socket.writableLength > 0 || !socket.writable || 'encrypted' in socket)
    return socket.write(bytes);
  const fd = descriptorOf(socket);
  let written = 0;
  try {
    if (fd >= 0) written = writeSync(fd, bytes);
  } catch {
    // The stream waits if the kernel's buffer is full, and reports any other error.
  }
  return written === bytes.length || socket.write(bytes.subarray(written));
}
