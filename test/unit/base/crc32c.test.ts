import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { seededRandom } from '../../../src/app/sim/world.ts';
import { crc32c, loadFolder } from '../../../base/crc32c/crc32c.ts';
import { CRC_SOURCE, assemble } from '../../data-files/kernel-files.ts';
import { overrideThresholds } from '../../../src/app/sim/shrunk-thresholds.ts';

it('runs a module that was assembled from its source', async () => {
  const file = readFileSync('base/crc32c/data/crc32c-fold.json', 'utf8');
  expect(file).toContain((await assemble(CRC_SOURCE)).base64);
  expect(loadFolder().folder).toBeDefined();
});

it('computes the standard check value', () => {
  expect(crc32c(Buffer.from('123456789'), 0, 9)).toBe(0xe3069283);
});

it.each(['usual', 'least'] as const)(
  'folding keeps the checksum, with the %s thresholds',
  (size) => {
    onTestFinished(overrideThresholds((each) => each[size]));
    const bytes = seededRandom(1).bytes(200_000).subarray(3);
    const around = (middle: number, reach: number) =>
      Array.from({ length: 2 * reach }, (_, i) => middle - reach + i);
    const lengths = [
      ...around(500, 500),
      ...around(65_536, 20),
      ...around(65_536 + 384, 20),
      190_001,
    ];
    for (const length of lengths) {
      const start = length % 37;
      expect(crc32c(bytes, start, start + length)).toBe(
        crc32c(bytes, start, start + length, false),
      );
    }
  },
);
