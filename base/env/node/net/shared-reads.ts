/**
 * Makes accepted sockets read into one shared buffer, from which each chunk is copied immediately. By default Node.js
 * allocates 64 KiB for every socket read, although a typical message has only a few hundred bytes. That costs a seventh
 * of the CPU time of a process that only answers requests.
 *
 * The `onread` option avoids this, but is available only for outgoing sockets. So the connection is moved to a second
 * `net.Socket` through undocumented internals: the `handle` option, which Node.js's own servers use, and the fields
 * `_handle` and `_server`. If one is missing, the original socket is used, which is slower but still correct.
 */
import net from 'node:net';

const READ_BYTES = 64 * 1024;
const shared = Buffer.allocUnsafeSlow(READ_BYTES);
/** A client's burst of input begins with a short read. A full node can then leave the rest in the kernel. */
const sharedStart = shared.subarray(0, READ_BYTES / 4);

interface Inner {
  _handle: object | null;
  /** The server that counts this connection. The socket notifies it when it is destroyed. */
  _server: net.Server | null;
}

/**
 * Required options for a server whose sockets are passed to `withSharedReads`: nothing may be read from them before.
 */
export const SERVER_OPTIONS = { pauseOnConnect: true } as const;

/**
 * Returns a replacement for `accepted`, which must not be used again. The replacement is already reading, so attach its
 * listeners synchronously. Each chunk is a copy that the receiver owns.
 */
export function withSharedReads(
  accepted: net.Socket,
  highWaterMark: number,
  isPeer = false,
): net.Socket {
  const inner = accepted as unknown as Partial<Inner>;
  const { _handle: handle, _server: server } = inner;
  if (typeof handle !== 'object' || handle === null || !(server instanceof net.Server)) {
    return accepted.resume();
  }
  const socket = socketOn(handle, { highWaterMark, allowHalfOpen: accepted.allowHalfOpen }, isPeer);
  const taken = socket as unknown as Inner;
  if (taken._handle !== handle) return accepted.resume();
  taken._server = server;
  inner._handle = null;
  inner._server = null;
  return socket;
}

/** Returns a socket that reads from a connected handle into the shared buffer. It is already reading. */
export function socketOn(
  handle: unknown,
  stream: { readonly highWaterMark: number; readonly allowHalfOpen: boolean },
  isPeer = false,
): net.Socket {
  let isInBurst = false;
  const options = {
    ...stream,
    // The declared type names only the documented kind of handle.
    handle: handle as net.BoundSocket,
    onread: {
      buffer: isPeer ? shared : (): Buffer => (isInBurst ? shared : sharedStart),
      callback: (length: number, buffer: Uint8Array): boolean => {
        socket.emit('data', Buffer.from(buffer.subarray(0, length)));
        isInBurst = length === buffer.length;
        return true;
      },
    },
  };
  const socket = new net.Socket(options);
  return socket;
}
