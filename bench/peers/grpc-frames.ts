/** The messages of a gRPC stream: a flag byte, a 32-bit length, and the message, which the server's codec handles. */
import type { MessageType } from '../../src/app/etcd/messages/message-type.ts';
import { PartCount } from '../../src/app/etcd/messages/message-type.ts';
import { decodeProtobuf } from '../../src/app/etcd/messages/protobuf-decoder.ts';
import {
  GRPC_PREFIX_BYTES,
  ProtobufEncoder,
} from '../../src/app/etcd/messages/protobuf-encoder.ts';

/** Receives a message with its prefix. */
export type OnMessage = (frame: Buffer) => void;

const encoder = new ProtobufEncoder();
/** The server limits the parts of a request. A response may have any number. */
const UNCOUNTED: PartCount = Object.assign(new PartCount(), { count: -Infinity });

export function encode(type: MessageType, message: object): Buffer {
  const pieces = encoder.encode(type, message);
  return Array.isArray(pieces) ? Buffer.concat(pieces) : Buffer.from(pieces);
}

export function decode(type: MessageType, frame: Buffer): unknown {
  return decodeProtobuf(type, frame, GRPC_PREFIX_BYTES, UNCOUNTED);
}

/** Returns a function that takes the chunks of a stream, and calls `onMessage` for each complete message. */
export function messageSplitter(onMessage: OnMessage): (chunk: Buffer) => void {
  let rest: Buffer | undefined;
  return (chunk) => {
    const bytes = rest === undefined ? chunk : Buffer.concat([rest, chunk]);
    let at = 0;
    while (at + GRPC_PREFIX_BYTES <= bytes.length) {
      const end = at + GRPC_PREFIX_BYTES + bytes.readUInt32BE(at + 1);
      if (end > bytes.length) break;
      onMessage(bytes.subarray(at, end));
      at = end;
    }
    rest = at === bytes.length ? undefined : bytes.subarray(at);
  };
}
