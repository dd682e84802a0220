/**
 * Password-encrypted OpenPGP messages (RFC 4880). A message has a session key packet, which specifies how the key is
 * derived, and an encrypted data packet. The data may be compressed, and may be followed by a modification detection
 * code (MDC).
 */
import { createRequire } from 'node:module';
import { digest } from './digests.ts';
import type * as Fflate from 'fflate';
import { lazy } from '../../../base/lazy.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ClockContext, RandomContext, WaitContext } from '../eval-context.ts';
import type { BlockCipher } from './block-ciphers.ts';
import { blockCipher, cryptoError } from './block-ciphers.ts';
import { cipherWithCode, countOf, deriveKey, readS2k, encodeS2k } from './pgp-keys.ts';
import type { PgpOptions } from './pgp-options.ts';
import type { Packet } from './pgp-packets.ts';
import { PacketReader, TAG, corrupt, packetOf, packetsIn } from './pgp-packets.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface Plain {
  readonly data: Buffer;
  readonly isText: boolean;
}

/** Loaded lazily, because the module computes large tables on import. */
const fflate = lazy(() => createRequire(import.meta.url)('fflate') as typeof Fflate);

const SESSION_VERSION = 4;
const PROTECTED_VERSION = 1;
/** Header of the modification detection code packet. The SHA-1 digest covers these two bytes too. */
const DIGEST_HEAD = Buffer.of(0xd3, 0x14);
const DIGEST_BYTES = 20;
/** The lowest coded S2K count that is chosen at random. Random counts range from 65,536 to 253,952 bytes. */
const FIRST_CODED = 96;
const UNIX_2000_SECONDS = 946_684_800;
/**
 * Limit on the decompressed size of a message. It is checked after each piece of input, which expands about a
 * thousandfold at most.
 */
const UNPACKED_BYTES_MAX = 64 << 20;
const PACKED_PIECE_BYTES = threshold('pgp-messages.PACKED_PIECE_BYTES', 4096, 4);

export type PgpContext = ClockContext & RandomContext & WaitContext;

export function encryptMessage(
  plain: Plain,
  password: Uint8Array,
  options: PgpOptions,
  ctx: PgpContext,
): Buffer {
  const ofData = cipherWithCode(options['cipher-algo']);
  const hasOwnKey = options['sess-key'] !== 0;
  const ofKey = hasOwnKey ? cipherWithCode(options['s2k-cipher-algo'] || ofData.code) : ofData;
  const coded = codedCount(options['s2k-count'], ctx);
  const recipe = { mode: options['s2k-mode'], digest: options['s2k-digest-algo'], coded };
  const { salt, key } = deriveKey(
    { password, recipe, keyBytes: ofKey.keyBytes, salt: undefined },
    ctx,
  );
  const session = [Buffer.of(SESSION_VERSION, ofKey.code), encodeS2k(recipe, salt)];
  const dataKey = hasOwnKey ? ctx.randomBytes(ofData.keyBytes) : key;
  if (hasOwnKey) {
    const secret = Buffer.of(ofData.code, ...dataKey);
    session.push(blockCipher(ofKey.name, key).cfb('encrypt', secret));
  }
  const contents = compressed(literalOf(plain, options, ctx), options);
  const data = sealed(blockCipher(ofData.name, dataKey), contents, options, ctx);
  return Buffer.concat([packetOf(TAG.passwordSession, ...session), data]);
}

/** Returns the smallest coded S2K count that stands for at least `count` bytes, or a random one if `count` is 0. */
function codedCount(count: number, ctx: PgpContext): number {
  if (count === 0) return FIRST_CODED + ((ctx.sameRandomBytes(1)[0] ?? 0) & 31);
  let coded = 0;
  while (countOf(coded) < count) coded++;
  return coded;
}

/** Builds the literal data packet. Its header has the data format, an empty file name and the current time. */
function literalOf({ data, isText }: Plain, options: PgpOptions, ctx: PgpContext): Buffer {
  const head = Buffer.alloc(6);
  head.write(isText ? (options['unicode-mode'] === 0 ? 't' : 'u') : 'b', 'latin1');
  head.writeUInt32BE((Number(ctx.clockMicros() / 1_000_000n) + UNIX_2000_SECONDS) >>> 0, 2);
  const isConverted = isText && options['convert-crlf'] !== 0;
  return packetOf(TAG.literal, head, isConverted ? replaced(data, '\n', '\r\n') : data);
}

function replaced(data: Buffer, what: string, by: string): Buffer {
  return Buffer.from(data.toString('latin1').replaceAll(what, by), 'latin1');
}

function compressed(packet: Buffer, options: PgpOptions): Buffer {
  const algorithm = options['compress-algo'];
  const level = options['compress-level'] as NonNullable<Fflate.DeflateOptions['level']>;
  if (algorithm === 0 || level === 0) return packet;
  const pack = algorithm === 1 ? fflate().deflateSync : fflate().zlibSync;
  return packetOf(TAG.compressed, Buffer.of(algorithm), pack(packet, { level }));
}

/**
 * Builds the encrypted data packet. The plaintext starts with a random block, followed by a repeat of its last two
 * bytes.
 */
function sealed(
  cipher: BlockCipher,
  contents: Buffer,
  options: PgpOptions,
  ctx: PgpContext,
): Buffer {
  const random = ctx.randomBytes(cipher.blockBytes);
  const prefix = Buffer.concat([random, random.subarray(-2)]);
  if (options['disable-mdc'] !== 0) {
    const head = cipher.cfb('encrypt', prefix);
    return packetOf(TAG.encrypted, head, cipher.cfb('encrypt', contents, head.subarray(2)));
  }
  const all = Buffer.concat([prefix, contents, DIGEST_HEAD]);
  const body = cipher.cfb('encrypt', Buffer.concat([all, digest('sha1', all)]));
  return packetOf(TAG.protected, Buffer.of(PROTECTED_VERSION), body);
}

export function decryptMessage(
  message: Buffer,
  password: Uint8Array,
  options: PgpOptions,
  ctx: PgpContext,
): Plain {
  let cipher: BlockCipher | undefined;
  let plain: Plain | undefined;
  for (const packet of packetsIn(message)) {
    const { tag, body } = packet;
    if (tag === TAG.marker) continue;
    const isData = tag === TAG.protected || tag === TAG.encrypted;
    if (tag === TAG.passwordSession) cipher ??= sessionCipher(body, password, ctx);
    else if (!isData || cipher === undefined || plain !== undefined) throw corrupt();
    else plain = plainIn(opened(cipher, packet), true);
  }
  if (plain === undefined) throw corrupt();
  const isConverted = options['convert-crlf'] !== 0;
  return isConverted ? { ...plain, data: replaced(plain.data, '\r\n', '\n') } : plain;
}

function sessionCipher(body: Buffer, password: Uint8Array, ctx: PgpContext): BlockCipher {
  const reader = new PacketReader(body);
  if (reader.number(1) !== SESSION_VERSION) throw corrupt();
  const { name, keyBytes } = cipherWithCode(reader.number(1));
  const { key } = deriveKey({ password, keyBytes, ...readS2k(reader) }, ctx);
  const cipher = blockCipher(name, key);
  if (reader.left === 0) return cipher;
  const secret = cipher.cfb('decrypt', reader.take(reader.left));
  try {
    const ofData = cipherWithCode(secret.readUInt8(0));
    if (ofData.keyBytes === secret.length - 1) return blockCipher(ofData.name, secret.subarray(1));
  } catch (error) {
    // With a wrong password the cipher code is garbage, so report a wrong key instead of an unsupported cipher.
    if (!(error instanceof SqlError)) throw error;
  }
  throw corrupt();
}

/**
 * Decrypts a data packet and returns the packets inside it. If it has a digest, that is verified before they are
 * parsed.
 */
function opened(cipher: BlockCipher, { tag, body }: Packet): Buffer {
  const reader = new PacketReader(body);
  const prefixBytes = cipher.blockBytes + 2;
  if (tag === TAG.encrypted) {
    const head = reader.take(prefixBytes);
    const prefix = cipher.cfb('decrypt', head);
    if (!prefix.subarray(-2).equals(prefix.subarray(-4, -2))) throw corrupt();
    return cipher.cfb('decrypt', reader.take(reader.left), head.subarray(2));
  }
  if (reader.number(1) !== PROTECTED_VERSION) throw corrupt();
  const all = cipher.cfb('decrypt', reader.take(reader.left));
  const end = Buffer.concat([DIGEST_HEAD, digest('sha1', all.subarray(0, -DIGEST_BYTES))]);
  if (!all.subarray(-end.length).equals(end)) throw corrupt();
  return all.subarray(prefixBytes, -end.length);
}

function plainIn(contents: Buffer, mayBeCompressed: boolean): Plain {
  const [packet, ...others] = packetsIn(contents);
  if (packet === undefined || others.length > 0) throw corrupt();
  const reader = new PacketReader(packet.body);
  if (packet.tag === TAG.compressed && mayBeCompressed) return plainIn(decompress(reader), false);
  if (packet.tag !== TAG.literal) throw corrupt();
  const kind = reader.take(1).toString('latin1');
  // Skip the file name and the timestamp.
  reader.take(reader.number(1) + 4);
  return { data: reader.take(reader.left), isText: kind === 't' || kind === 'u' };
}

function decompress(reader: PacketReader): Buffer {
  const algorithm = reader.number(1);
  if (algorithm === 0) return reader.take(reader.left);
  if (algorithm > 2) throw cryptoError('Unsupported compression algorithm');
  const pieces: Uint8Array[] = [];
  let size = 0;
  const stream = new (algorithm === 1 ? fflate().Inflate : fflate().Unzlib)((piece: Uint8Array) => {
    pieces.push(piece);
    size += piece.length;
  });
  while (reader.left > 0 && size <= UNPACKED_BYTES_MAX) {
    const piece = reader.take(Math.min(reader.left, PACKED_PIECE_BYTES.value));
    try {
      stream.push(piece, reader.left === 0);
    } catch {
      throw corrupt();
    }
  }
  if (size <= UNPACKED_BYTES_MAX) return Buffer.concat(pieces);
  const message = `a compressed message cannot expand to more than ${UNPACKED_BYTES_MAX} bytes`;
  throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
}
