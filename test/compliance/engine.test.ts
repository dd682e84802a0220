/** Runs the engine compliance suite on every storage engine, and adds tests that apply only to the on-disk engine. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { SimDisk } from '../../src/app/sim/disk.ts';
import { CheckedEngine } from '../../storage/engine/checked-engine.ts';
import type { Engine } from '../../storage/engine/engine.ts';
import { LevelEngine } from '../../storage/engine/level-engine.ts';
import { MemEngine } from '../../storage/engine/mem-engine.ts';
import { engineSuite } from './engine-suite.ts';

const root = mkdtempSync(join(tmpdir(), 'quorate-engine-'));
let next = 0;

afterAll(() => {
  rmSync(root, { recursive: true });
});

engineSuite('MemEngine', () => new MemEngine());
engineSuite('CheckedEngine', () => checked(new MemEngine()));
engineSuite('LevelEngine', () => new LevelEngine(join(root, `db${next++}`)));

function checked(engine: Engine, disk = new SimDisk()): CheckedEngine {
  const onDamage = (error: unknown): void => {
    throw error;
  };
  return new CheckedEngine(engine, { disk, onDamage });
}

describe('LevelEngine on disk', () => {
  it('finds what was written after a reopen', async () => {
    const directory = join(root, 'reopened');
    const first = new LevelEngine(directory);
    await first.open();
    await first.batch([{ key: 'a', value: Buffer.from('1') }], { sync: true });
    await first.close();
    const second = new LevelEngine(directory);
    await second.open();
    expect(second.getSync('a')?.toString()).toBe('1');
    await second.close();
  });

  it('fails with engine_locked when another engine has the directory open', async () => {
    const directory = join(root, 'locked');
    const first = new LevelEngine(directory);
    await first.open();
    await expect(new LevelEngine(directory).open()).rejects.toMatchObject({
      code: 'engine_locked',
    });
    await first.close();
  });
});
