/** Corrupts one byte in each file of the engine. Either the damage is detected, or all data reads back intact. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { NodeDisk } from '../../../../base/env/node/disk/node-disk.ts';
import { nodeScheduler } from '../../../../base/env/node/node-scheduler.ts';
import { seededRandom } from '../../../../src/app/sim/world.ts';
import { CheckedEngine } from '../../../../storage/engine/checked-engine.ts';
import type { Engine } from '../../../../storage/engine/engine.ts';
import { EngineError } from '../../../../storage/engine/engine.ts';
import { LEVEL_ENGINE_DEFAULTS, LevelEngine } from '../../../../storage/engine/level-engine.ts';
import { LevelFiles } from '../../../../storage/engine/level-files.ts';

const SMALL = { ...LEVEL_ENGINE_DEFAULTS, writeBufferBytes: 1 << 16, fileBytesMax: 1 << 20 };
const KEYS = 3000;
/** Number of bit flips tried per file. Half of them are near the end of the file. */
const BITS = 8;

let root = '';
let written = '';

beforeAll(async () => {
  root = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-damage-'));
  written = path.join(root, 'written');
  const engine = engineIn(written);
  await engine.open();
  for (let from = 0; from < KEYS; from += 50) {
    const writes = Array.from({ length: 50 }, (_, i) => ({
      key: keyOf(from + i),
      value: valueOf(from + i),
    }));
    await engine.batch(writes, { sync: true, isReliedOn: from + 50 === KEYS });
  }
  await engine.close();
});
afterAll(() => fs.rmSync(root, { recursive: true }));

function keyOf(number: number): string {
  return `key ${String(number * 7).padStart(8, '0')}`;
}

/** Returns a value that is partly compressible and partly random. */
function valueOf(number: number): Buffer {
  return Buffer.concat([Buffer.alloc(20, number & 255), seededRandom(number + 1).bytes(60)]);
}

function engineIn(dir: string): CheckedEngine {
  const onDamage = (): void => undefined;
  return new CheckedEngine(new LevelEngine(path.join(dir, 'state'), SMALL), {
    disk: new NodeDisk(path.join(dir, 'raft')),
    onDamage,
  });
}

/** Runs the file checks of a node's startup, and then reads and verifies all entries. */
async function readAll(dir: string): Promise<void> {
  const state = path.join(dir, 'state');
  await new LevelFiles(new NodeDisk(state), nodeScheduler).check();
  const engine = engineIn(dir);
  await engine.open();
  try {
    await expectAll(engine);
  } finally {
    await engine.close();
  }
}

async function expectAll(engine: Engine): Promise<void> {
  const cursor = engine.iterate('key', 'kez');
  let count = 0;
  try {
    for (;;) {
      const entries = await cursor.nextBatch(500);
      if (entries.length === 0) break;
      for (const [key, value] of entries) {
        expect(key).toBe(keyOf(count));
        expect(value.equals(valueOf(count))).toBe(true);
        count++;
      }
    }
  } finally {
    await cursor.close();
  }
  expect(count).toBe(KEYS);
}

function copyWith(change: (dir: string) => void): string {
  const dir = path.join(root, 'copy');
  fs.rmSync(dir, { recursive: true, force: true });
  fs.cpSync(written, dir, { recursive: true });
  change(dir);
  return dir;
}

function filesIn(dir: string): string[] {
  return ['state', 'raft']
    .flatMap((part) => fs.readdirSync(path.join(dir, part)).map((name) => path.join(part, name)))
    .filter((name) => !/LO(CK|G)/.test(name));
}

describe('detects corruption', () => {
  it('from one flipped bit anywhere', async () => {
    await readAll(copyWith(() => undefined));
    const random = seededRandom(42);
    const noticed = new Map<string, number>();
    for (const name of filesIn(written)) {
      const size = fs.statSync(path.join(written, name)).size;
      for (let i = 0; i < BITS && size > 0; i++) {
        const at = i < BITS / 2 ? Math.max(0, size - 1 - i * 5) : random.int(0, size - 1);
        const dir = copyWith((copy) => {
          const bytes = fs.readFileSync(path.join(copy, name));
          bytes[at] = (bytes[at] ?? 0) ^ (1 << random.int(0, 7));
          fs.writeFileSync(path.join(copy, name), bytes);
        });
        const error = await readAll(dir).then(
          () => undefined,
          (reason: unknown) => reason,
        );
        if (error === undefined) continue;
        expect(error, `${name} at ${at}`).toBeInstanceOf(EngineError);
        noticed.set(name, (noticed.get(name) ?? 0) + 1);
      }
    }
    for (const name of filesIn(written)) expect(noticed.get(name), name).toBe(BITS);
  });

  it('from a missing or truncated file', async () => {
    for (const name of filesIn(written)) {
      const full = (dir: string): string => path.join(dir, name);
      if (fs.statSync(full(written)).size === 0) continue;
      const without = copyWith((dir) => fs.rmSync(full(dir)));
      await expect(readAll(without), name).rejects.toBeInstanceOf(EngineError);
      const half = copyWith((dir) => fs.truncateSync(full(dir), fs.statSync(full(dir)).size >> 1));
      await expect(readAll(half), name).rejects.toBeInstanceOf(EngineError);
    }
  });
});
