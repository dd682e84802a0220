/** The framing of gRPC messages in an HTTP/2 stream: a flag byte, a 32-bit length, and the message. */
const HEAD_BYTES = 5;

/** Receives a message as a part of a larger buffer. */
export type OnMessage = (bytes: Buffer, start: number, end: number) => void;

export function framed(message: Buffer): Buffer {
  const head = Buffer.alloc(HEAD_BYTES);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}

/** Returns a function that takes the chunks of a stream, and calls `onMessage` for each complete message. */
export function messageSplitter(onMessage: OnMessage): (chunk: Buffer) => void {
  let rest: Buffer | undefined;
  return (chunk) => {
    const bytes = rest === undefined ? chunk : Buffer.concat([rest, chunk]);
    let at = 0;
    while (at + HEAD_BYTES <= bytes.length) {
      const end = at + HEAD_BYTES + bytes.readUInt32BE(at + 1);
      if (end > bytes.length) break;
      onMessage(bytes, at + HEAD_BYTES, end);
      at = end;
    }
    rest = at === bytes.length ? undefined : bytes.subarray(at);
  };
}
