/** Checks the binary and stored forms of pgvector's types and of its index. */
import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { Centroids } from '../../../../sql/exec/nearest/centroids.ts';
import { encodeResidual } from '../../../../sql/exec/nearest/residual-codes.ts';
import { vectorSpaceOf } from '../../../../sql/exec/nearest/vector-space.ts';
import { SPARSEVEC, encodeSparse } from '../../../../sql/extensions/vector/sparse.ts';
import { readFileSync } from 'node:fs';
import pg from 'pg';
import { VECTOR_SOURCE, assemble } from '../../../data-files/kernel-files.ts';
import { startLocalServer } from '../../../support/local-server.ts';
import { encodeBinary } from '../../../../sql/types/binary-format.ts';
import { HALF, SINGLE } from '../../../../sql/extensions/vector/dense.ts';
import { ByteWriter } from '../../../../base/bytes.ts';

it('has kernels that were assembled from their source', async () => {
  const file = readFileSync('sql/extensions/vector/data/vector-kernels.json', 'utf8');
  expect(file).toContain((await assemble(VECTOR_SOURCE)).base64);
});

it('rounds to the nearest half-precision number, with ties to even', () => {
  const values = HALF.decode(
    new Uint8Array(Uint16Array.from({ length: 0x7c00 }, (_, bits) => bits).buffer),
  );
  expect([values[1], values[0x3c00], values[0x7bff]]).toEqual([2 ** -24, 1, 65_504]);
  const halfBits = (value: number): number =>
    Buffer.from(HALF.encode(Float32Array.of(value))).readUInt16LE();
  const wrong = [...values.subarray(0, 0x7bff).keys()].filter(
    (bits) =>
      halfBits(-values[bits]!) !== bits + 0x8000 ||
      halfBits((values[bits]! + values[bits + 1]!) / 2) !== bits + (bits & 1),
  );
  expect(wrong).toEqual([]);
});

// The bytes are those of pgvector 0.8.1.
it.each([
  [
    'vector',
    '[1,-2]',
    '000200003f800000c0000000',
    SINGLE.type,
    SINGLE.encode(Float32Array.of(1, -2)),
  ],
  ['halfvec', '[1,-2]', '000200003c00c000', HALF.type, HALF.encode(Float32Array.of(1, -2))],
  [
    'sparsevec',
    '{2:-2}/5',
    '00000005000000010000000000000001c0000000',
    SPARSEVEC,
    encodeSparse(5, [[1, -2]]),
  ],
])('sends and receives %s in binary', async (name, text, hex, type, datum) => {
  const writer = new ByteWriter();
  encodeBinary(type, datum, writer);
  expect(Buffer.from(writer.copy()).toString('hex')).toBe(hex);
  const server = await startLocalServer();
  const client = new pg.Client({ host: '127.0.0.1', port: server.port, user: 'postgres' });
  await client.connect();
  try {
    await client.query('CREATE EXTENSION vector');
    const receive = (bytes: string) =>
      client.query(`SELECT $1::${name} AS v`, [Buffer.from(bytes, 'hex')]);
    expect((await receive(hex)).rows).toEqual([{ v: text }]);
    await expect(receive(hex.replace('c000', 'ffff'))).rejects.toThrow('NaN not allowed');
  } finally {
    await client.end();
    await server.close();
  }
});

it('never changes the list and the code of a stored vector', () => {
  const { width, pointOf } = vectorSpaceOf({ ...SPARSEVEC, modifier: 5000 }, 'cosine');
  const points = Array.from({ length: 60 }, (_, i) =>
    pointOf(
      encodeSparse(
        5000,
        Array.from({ length: 50 }, (_, j) => [100 * j + (i % 3), ((i * j) % 17) - 7.7] as const),
      ),
    )!,
  );
  const centroids = new Centroids(width, Centroids.encode(width, points.slice(0, 9)));
  const hash = createHash('sha256');
  for (const point of points)
    hash.update(encodeResidual(point, centroids.at(centroids.nearest(point))));
  expect(hash.digest('hex').slice(0, 16)).toMatchInlineSnapshot(`"6b5054e2a71ed1f2"`);
});
