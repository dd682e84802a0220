/**
 * Codecs for the bodies of calls and casts. MessagePack is the default and handles any value. Messages on the hot path
 * have their own codecs, which are several times faster.
 */
import { Packr } from 'msgpackr';
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { ByteDecodeError } from '../../base/bytes.ts';

export interface BodyCodec<Body> {
  write(out: ByteWriter, body: Body): void;
  /** Decodes all remaining bytes, or throws `ByteDecodeError`. The result may share memory with the reader. */
  read(reader: ByteReader): Body;
}

const packr = new Packr({ useRecords: false });

/** Returns a codec for plain data. It trusts the sender to have written a `Body`. */
export function msgpack<Body>(): BodyCodec<Body> {
  return { write: pack, read: unpack as BodyCodec<Body>['read'] };
}

/** Writes a body with its length, for `ByteReader.sized`. */
export function writeSized<Body>(out: ByteWriter, codec: BodyCodec<Body>, body: Body): void {
  const start = out.beginSized();
  codec.write(out, body);
  out.endSized(start);
}

function pack(out: ByteWriter, body: unknown): void {
  out.raw(packr.pack(body));
}

function unpack(reader: ByteReader): unknown {
  const bytes = reader.raw(reader.remaining);
  try {
    return packr.unpack(bytes);
  } catch (error) {
    // Report an undecodable body as bad input from the sender, not as an internal error.
    throw new ByteDecodeError(`invalid message body: ${String(error)}`);
  }
}
