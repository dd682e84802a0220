/** The constants of HTTP/2 (RFC 9113), and the error that ends a connection. */

export const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';
export const FRAME_HEADER_BYTES = 9;
/** The payload size that every peer must accept. This server neither sends nor accepts larger frames. */
export const FRAME_BYTES_MAX = 16_384;
export const DEFAULT_WINDOW_BYTES = 65_535;
export const WINDOW_BYTES_MAX = 2 ** 31 - 1;

export const FRAME = {
  DATA: 0,
  HEADERS: 1,
  PRIORITY: 2,
  RST_STREAM: 3,
  SETTINGS: 4,
  PUSH_PROMISE: 5,
  PING: 6,
  GOAWAY: 7,
  WINDOW_UPDATE: 8,
  CONTINUATION: 9,
} as const;

export const FLAG = { ACK: 1, END_STREAM: 1, END_HEADERS: 4, PADDED: 8, PRIORITY: 32 } as const;

export const SETTING = {
  ENABLE_PUSH: 2,
  MAX_CONCURRENT_STREAMS: 3,
  INITIAL_WINDOW_SIZE: 4,
  MAX_FRAME_SIZE: 5,
  MAX_HEADER_LIST_SIZE: 6,
} as const;

export const ERROR_CODE = {
  NO_ERROR: 0,
  PROTOCOL_ERROR: 1,
  FLOW_CONTROL_ERROR: 3,
  STREAM_CLOSED: 5,
  FRAME_SIZE_ERROR: 6,
  REFUSED_STREAM: 7,
  COMPRESSION_ERROR: 9,
  ENHANCE_YOUR_CALM: 11,
} as const;

export type ErrorCode = keyof typeof ERROR_CODE;

/** The peer has broken the protocol or a limit. The code and the message are sent in a GOAWAY frame. */
export class Http2Error extends Error {
  override readonly name = 'Http2Error';
  readonly code: ErrorCode;

  constructor(code: ErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}

/** Checks the rules for a frame's length and stream id that do not depend on the state of the connection. */
export function checkFrame(type: number, id: number, length: number): void {
  const isOfConnection = type === FRAME.SETTINGS || type === FRAME.PING || type === FRAME.GOAWAY;
  const isOfEither = type === FRAME.WINDOW_UPDATE || type > FRAME.CONTINUATION;
  if (!isOfEither && isOfConnection !== (id === 0)) {
    throw new Http2Error('PROTOCOL_ERROR', `a frame of type ${type} cannot have stream id ${id}`);
  }
  if (!isValidLength(type, length)) {
    throw new Http2Error('FRAME_SIZE_ERROR', `a frame of type ${type} cannot have ${length} bytes`);
  }
}

function isValidLength(type: number, length: number): boolean {
  if (length > FRAME_BYTES_MAX) return false;
  switch (type) {
    case FRAME.PRIORITY:
      return length === 5;
    case FRAME.RST_STREAM:
    case FRAME.WINDOW_UPDATE:
      return length === 4;
    case FRAME.SETTINGS:
      return length % 6 === 0;
    case FRAME.PING:
      return length === 8;
    case FRAME.GOAWAY:
      return length >= 8;
    default:
      return true;
  }
}

/** Returns the payload of a DATA or HEADERS frame without its padding, and without its first `skip` bytes. */
export function contentOf(payload: Buffer, flags: number, skip: number): Buffer {
  const isPadded = (flags & FLAG.PADDED) !== 0;
  if (!isPadded && skip === 0) return payload;
  const start = skip + (isPadded ? 1 : 0);
  if (payload.length < start)
    throw new Http2Error('FRAME_SIZE_ERROR', 'a frame lacks a field that its flags announce');
  const end = payload.length - (isPadded ? (payload[0] ?? 0) : 0);
  if (end < start) throw new Http2Error('PROTOCOL_ERROR', 'a frame is shorter than its padding');
  return payload.subarray(start, end);
}
