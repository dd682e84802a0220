/** Fuzzers for the codecs of etcd's API. All samples come from random messages and from our own encoders. */
import assert from 'node:assert/strict';
import { EtcdError } from '../../../src/app/etcd/etcd-error.ts';
import { FLAG, FRAME, Http2Error, PREFACE } from '../../../src/app/etcd/http2/frames.ts';
import {
  encodeHeaders,
  HEADER_LIST_BYTES_MAX,
  HpackDecoder,
} from '../../../src/app/etcd/http2/hpack.ts';
import { etcdMessages } from '../../../src/app/etcd/messages/etcd-messages.ts';
import { decodeJson, JsonEncoder, JsonScanner } from '../../../src/app/etcd/messages/json-codec.ts';
import type { Field, Message, MessageType } from '../../../src/app/etcd/messages/message-type.ts';
import { PartCount } from '../../../src/app/etcd/messages/message-type.ts';
import { decodeProtobuf } from '../../../src/app/etcd/messages/protobuf-decoder.ts';
import {
  GRPC_PREFIX_BYTES,
  ProtobufEncoder,
} from '../../../src/app/etcd/messages/protobuf-encoder.ts';
import type { Random } from '../../../base/env/env.ts';
import type { SocketHandlers, StreamSocket } from '../../../base/env/sockets.ts';
import { WireServer } from '../../support/etcd-wire.ts';
import { mutateBytes, mutateText, pick } from './mutate.ts';
import type { Target } from './target.ts';

const INPUTS_PER_ROUND = 200;
const DEPTH_MAX = 4;
const TURNS_MAX = 10_000;
const m = etcdMessages();
const encoder = new ProtobufEncoder();

function times<T>(count: number, make: (i: number) => T): T[] {
  return Array.from({ length: count }, (_, i) => make(i));
}

function valueOf(random: Random, field: Field, depth: number): unknown {
  switch (field.kind) {
    case 'message':
      return messageOf(random, field.type, depth + 1);
    case 'enum':
      return pick(random, field.type);
    case 'int':
      return pick(random, [0, 1, -1, 300, 2 ** 32, Number.MAX_SAFE_INTEGER]);
    case 'bigint':
      return Buffer.from(random.bytes(8)).readBigInt64BE();
    case 'bool':
      return random.next() < 0.5;
    case 'string':
      return pick(random, ['', 'name', 'é😀"\\']);
    case 'bytes':
      return Buffer.from(random.bytes(pick(random, [0, 1, 5, 130])));
  }
}

function messageOf(random: Random, type: MessageType, depth = 0): Message {
  const message = type.create();
  for (const field of depth < DEPTH_MAX ? type.fields : []) {
    for (let count = random.int(0, field.isRepeated ? 2 : 1); count > 0; count--)
      type.set(message, field, valueOf(random, field, depth));
  }
  return message;
}

function grpcMessage(type: MessageType, message: object): Buffer {
  return Buffer.concat([encoder.encode(type, message)].flat());
}

/** Returns undefined if `decode` refuses its input with an error of the given class. */
function unlessRefused<T>(
  refusal: typeof EtcdError | typeof Http2Error,
  decode: () => T,
): T | undefined {
  try {
    return decode();
  } catch (error) {
    if (error instanceof refusal) return undefined;
    throw error;
  }
}

/** An `int` is rounded, and the largest ones round to a number that is out of range. */
function isEncodable(value: unknown): boolean {
  if (typeof value === 'number') return Number.isSafeInteger(value);
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return true;
  return Object.values(value).every(isEncodable);
}

/** Damages a message in protobuf or JSON. What is accepted must survive protobuf's encoder and decoder. */
export const protobuf: Target = async (random, attempt) => {
  for (let i = 0; i < INPUTS_PER_ROUND; i++) {
    const type = pick(random, [m.txnRequest, m.watchRequest, pick(random, Object.values(m))]);
    const sample = messageOf(random, type);
    const json = Buffer.concat(new JsonEncoder().encode(type, sample)).toString();
    const isJson = random.next() < 0.3;
    const bytes = isJson
      ? Buffer.from(mutateText(random, json, [json]))
      : mutateBytes(random, grpcMessage(type, sample).subarray(GRPC_PREFIX_BYTES));
    const decode = (): Message | undefined => {
      if (!isJson) return decodeProtobuf(type, bytes, 0, new PartCount());
      const end = new JsonScanner().endOfObject(bytes);
      return end === 0
        ? undefined
        : decodeJson(type, bytes.toString('utf8', 0, end), new PartCount());
    };
    const check = (): void => {
      const message = unlessRefused(EtcdError, decode);
      if (message === undefined || !isEncodable(message)) return;
      const encoded = grpcMessage(type, message);
      const again = decodeProtobuf(type, encoded, GRPC_PREFIX_BYTES, new PartCount());
      assert.ok(grpcMessage(type, again).equals(encoded), 'the message has changed');
    };
    await attempt(bytes.toString(isJson ? 'utf8' : 'hex'), () => Promise.resolve().then(check));
  }
};

/** Returns a string literal. One with the Huffman flag consists of the five-bit codes, and its padding. */
function hpackString(random: Random): number[] {
  const length = random.int(0, 40);
  if (random.next() < 0.5) return [length, ...random.bytes(length)];
  const bits = times(length, () => random.int(0, 9).toString(2).padStart(5, '0')).join('');
  const bytes = (bits.match(/.{1,8}/g) ?? []).map((byte) =>
    Number.parseInt(byte.padEnd(8, '1'), 2),
  );
  return [0x80 | bytes.length, ...bytes];
}

function hpackField(random: Random): number[] {
  return pick(random, [
    () => [0x80 | random.int(1, 63)],
    () => [0x40, ...hpackString(random), ...hpackString(random)],
    () => [0x40 | random.int(1, 62), ...hpackString(random)],
    () => [pick(random, [0, 0x10]) | random.int(1, 14), ...hpackString(random)],
    () => [...encodeHeaders({ long: 'x'.repeat(random.int(120, 300)) })],
  ])();
}

/** Feeds one decoder a series of header blocks. What it accepts must be within the limit, and survive the encoder. */
export const hpack: Target = async (random, attempt) => {
  let decoder = new HpackDecoder();
  for (let i = 0; i < INPUTS_PER_ROUND; i++) {
    const resize = random.next() < 0.1 ? [0x3f, random.int(0x80, 0xff), random.int(0, 32)] : [];
    const sample = Buffer.from(
      [resize, ...times(random.int(1, 12), () => hpackField(random))].flat(),
    );
    const block = random.next() < 0.5 ? sample : mutateBytes(random, sample);
    const check = (): void => {
      const fields = unlessRefused(Http2Error, () => decoder.decode(block));
      if (fields === undefined) decoder = new HpackDecoder();
      const encoded = (fields ?? []).map(({ name, value }) => encodeHeaders({ [name]: value }));
      assert.deepEqual(new HpackDecoder().decode(Buffer.concat(encoded)), fields ?? []);
      const bytes = (fields ?? []).reduce(
        (sum, { name, value }) => sum + name.length + value.length,
        0,
      );
      assert.ok(bytes <= HEADER_LIST_BYTES_MAX);
    };
    await attempt(block.toString('hex'), () => Promise.resolve().then(check));
  }
};

function frame(
  type: number,
  flags: number,
  id: number,
  payload: Uint8Array = Buffer.alloc(0),
): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(9), payload]);
  bytes.writeUInt32BE((payload.length << 8) | type);
  bytes[4] = flags;
  bytes.writeUInt32BE(id, 5);
  return bytes;
}

function word(value: number): Buffer {
  return Buffer.of(value >>> 24, value >>> 16, value >>> 8, value);
}

/** The frames of one call, and some that concern its stream or the connection. */
function callFrames(random: Random, id: number): Buffer[] {
  const [path, type] = pick<[string, MessageType]>(random, [
    ['/etcdserverpb.KV/Range', m.rangeRequest],
    ['/etcdserverpb.Watch/Watch', m.watchRequest],
    ['/grpc.health.v1.Health/Watch', m.healthRequest],
  ]);
  const body = grpcMessage(type, messageOf(random, type));
  const block = encodeHeaders({
    ':method': 'POST',
    ':scheme': 'http',
    ':path': path,
    'content-type': 'application/grpc',
    ...pick(random, [{}, { 'grpc-timeout': '9S' }, { 'content-length': String(body.length) }]),
  });
  const cut = random.int(0, block.length);
  const amount = pick(random, [0, 1, 70_000, 2 ** 31 - 70_000, 2 ** 31 - 1]);
  const extras = [
    frame(FRAME.WINDOW_UPDATE, 0, pick(random, [0, id]), word(amount)),
    frame(FRAME.SETTINGS, 0, 0, Buffer.of(0, pick(random, [1, 4, 4, 5]), ...word(amount))),
    frame(FRAME.PING, 0, 0, Buffer.alloc(8)),
    frame(FRAME.PRIORITY, 0, id, Buffer.alloc(5)),
    frame(FRAME.RST_STREAM, 0, id, word(8)),
    frame(FRAME.HEADERS, FLAG.END_HEADERS | FLAG.END_STREAM, id, encodeHeaders({ a: 'b' })),
  ];
  return [
    frame(
      FRAME.HEADERS,
      FLAG.PRIORITY,
      id,
      Buffer.concat([Buffer.alloc(5), block.subarray(0, cut)]),
    ),
    frame(FRAME.CONTINUATION, FLAG.END_HEADERS, id, block.subarray(cut)),
    frame(FRAME.DATA, FLAG.PADDED | random.int(0, 1), id, Buffer.of(1, ...body, 0)),
    ...times(random.int(0, 2), () => pick(random, extras)),
  ];
}

/** Sends `input` on a new connection in random pieces, closes it, and returns the server's output. */
function exchange(random: Random, { server }: WireServer, input: Buffer): Buffer {
  const output: Uint8Array[] = [];
  let handlers: SocketHandlers | undefined;
  const nothing = (): void => undefined;
  const socket: Partial<StreamSocket> = {
    address: '127.0.0.1',
    canEncrypt: false,
    setHandlers: (given) => (handlers = given),
    write: (bytes) => output.push(bytes) > 0 && random.next() < 0.8,
    bufferedBytes: () => 0,
    pause: nothing,
    resume: nothing,
    end: nothing,
    destroy: nothing,
  };
  server.accept(socket as StreamSocket);
  for (let at = 0, end; at < input.length; at = end) {
    end = at + pick(random, [1, 9, 100, 5000]);
    handlers?.onData(input.subarray(at, end));
    server.flush();
    if (random.next() < 0.5) handlers?.onDrain();
  }
  handlers?.onClose();
  return Buffer.concat(output);
}

/**
 * Sends gRPC calls with one damaged frame to a server. Its output must consist of whole frames, and it must release all
 * calls and their memory.
 */
export const http2: Target = async (random, attempt) => {
  const wire = await WireServer.start();
  const header = { revision: 1 };
  const padding = (): string => 'x'.repeat(pick(random, [0, 100, 20_000, 70_000]));
  wire.handlers = {
    range: ({ key }) => {
      const kv = {
        key,
        value: Buffer.from(padding()),
        createRevision: 1,
        modRevision: 1,
        version: 1,
        lease: 0n,
      };
      return { header, kvs: [kv], more: false, count: 1 };
    },
    watch: (responses) => ({
      onRequest: () => void responses.send({ header, watchId: 0n, cancelReason: padding() }),
      onEnd: () => undefined,
    }),
  };
  try {
    // With the roles in the cache, calls log in without waiting.
    await wire.local.sessions.applicant('postgres');
    for (let i = 0; i < INPUTS_PER_ROUND; i++) {
      const frames = times(random.int(1, 4), (call) => callFrames(random, 2 * call + 1)).flat();
      const at = random.int(0, frames.length - 1);
      const victim = frames[at] as Buffer;
      const payload = mutateBytes(random, victim.subarray(9)).subarray(0, 20_000);
      const damaged = pick(random, [
        mutateBytes(random, victim),
        frame(victim[3] ?? 0, victim[4] ?? 0, victim.readUInt32BE(5), payload),
        frame(random.int(0, 10), random.int(0, 63), random.int(0, 9), victim.subarray(9)),
        pick(random, frames),
      ]);
      const input = Buffer.concat([
        Buffer.from(PREFACE),
        frame(FRAME.SETTINGS, 0, 0),
        ...frames.with(at, damaged),
      ]);
      await attempt(input.toString('hex'), async () => {
        const output = exchange(random, wire, input);
        let end = 0;
        while (end < output.length) end += 9 + output.readUIntBE(end, 3);
        // A call that has yielded, or is loading the roles, ends in a later turn.
        for (let turn = 0; turn < TURNS_MAX; turn++) {
          await new Promise(setImmediate);
          if (wire.local.counters.etcdCallsOpenNow === 0) break;
        }
        const { calls, streams, connections, outputBytes, unchargedOutputBytes } = wire.memory;
        const heldBytes =
          calls.bytes + streams.bytes + connections.bytes - (outputBytes - unchargedOutputBytes);
        assert.deepEqual(
          [end, wire.errors.splice(0), wire.local.counters.etcdCallsOpenNow, heldBytes],
          [output.length, [], 0, 0],
        );
      });
    }
  } finally {
    await wire.close();
  }
};
