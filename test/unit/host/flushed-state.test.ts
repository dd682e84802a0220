/**
 * Imitates power cuts on macOS with a real LevelDB. Everything that LevelDB has written since the last flush of the
 * drive's cache may be lost, in any combination, while its deletions persist.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { FlushedState } from '../../../src/app/host/directory/flushed-state.ts';
import { LEVEL_ENGINE_DEFAULTS, LevelEngine } from '../../../storage/engine/level-engine.ts';
import { LACKS, imitate } from '../../support/systems.ts';

let root = '';
let dir = '';
let keys: string[] = [];
let warnings: string[] = [];

const valueOf = (key: string): Buffer => Buffer.from(key.repeat(500));
const namesIn = (folder: string, kind: RegExp): string[] =>
  fs.readdirSync(folder).filter((name) => kind.test(name));

async function open(folder = dir) {
  const flushed = new FlushedState(folder, { warn: (_, text) => void warnings.push(text) });
  await flushed.prepare();
  const afterSync = (): Promise<void> => flushed.afterSync();
  const options = { ...LEVEL_ENGINE_DEFAULTS, writeBufferBytes: 1 << 16, afterSync };
  const engine = new LevelEngine(folder, options);
  await engine.open();
  return { engine, flushed };
}

async function write(engine: LevelEngine, batches: number): Promise<void> {
  for (let i = 0; i < batches; i++) {
    const added = Array.from({ length: 10 }, (_, j) => `${j}-${keys.length}`);
    await engine.batch(
      added.map((key) => ({ key, value: valueOf(key) })),
      { sync: true },
    );
    keys.push(...added);
  }
}

async function lostKeys(folder = dir): Promise<string[]> {
  const { engine } = await open(folder);
  const lost = keys.filter((key) => engine.getSync(key)?.equals(valueOf(key)) !== true);
  await engine.close();
  return lost;
}

/** Writes, and then compacts without a flush. Returns the bytes of each file that the last flush covered. */
async function compactUnflushed(isReopened: boolean): Promise<Map<string, number>> {
  let { engine } = await open();
  await write(engine, 9);
  const copy = path.join(dir, 'flushed');
  const sizes = new Map(
    fs.readdirSync(copy).map((name) => [name, fs.statSync(path.join(copy, name)).size]),
  );
  if (isReopened) {
    await engine.close();
    engine = new LevelEngine(dir);
    await engine.open();
    sizes.delete('CURRENT');
  }
  await engine.compact('', '\xff');
  await engine.close();
  return sizes;
}

describe.skipIf(LACKS.directorySync)('on macOS', () => {
  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-flushed-'));
    [dir, keys, warnings] = [path.join(root, 'state'), [], []];
    imitate('darwin');
  });
  afterEach(() => fs.rmSync(root, { recursive: true }));

  it.each([false, true])('every power cut keeps the synced batches (reopened: %s)', async (is) => {
    const sizes = await compactUnflushed(is);
    const unflushed = namesIn(dir, /^(CURRENT|MANIFEST|\d)/).filter(
      (name) => fs.statSync(path.join(dir, name)).size > (sizes.get(name) ?? 0),
    );
    expect(unflushed.length).toBeGreaterThan(1);
    let lossesWithoutCopy = 0;
    for (let subset = 1; subset < 2 ** unflushed.length; subset++) {
      for (const loss of ['truncated', 'zeroed', 'torn']) {
        const [cut, bare] = ['cut', 'bare'].map((name) => path.join(root, name)) as [
          string,
          string,
        ];
        fs.cpSync(dir, cut, { recursive: true });
        for (const name of unflushed.filter((_, i) => (subset >> i) % 2 === 1)) {
          const file = path.join(cut, name);
          const { size } = fs.statSync(file);
          fs.truncateSync(file, loss === 'torn' ? size - 1 : (sizes.get(name) ?? 0));
          if (loss === 'zeroed') fs.truncateSync(file, size);
        }
        fs.cpSync(cut, bare, { recursive: true, filter: (from) => !from.endsWith('flushed') });
        expect(await lostKeys(cut)).toEqual([]);
        if ((await lostKeys(bare).catch(() => keys)).length > 0) lossesWithoutCopy++;
        for (const each of [cut, bare]) fs.rmSync(each, { recursive: true });
      }
    }
    expect(lossesWithoutCopy).toBeGreaterThan(0);
  });

  it('flushes the new files before it names them, and releases the old ones last', async () => {
    const { engine, flushed } = await open();
    await write(engine, 1);
    await engine.compact('', '\xff');
    const events: string[] = [];
    const { open: openFile, unlink } = fs.promises;
    vi.spyOn(fs.promises, 'open').mockImplementation(async (file, ...rest) => {
      const handle = await openFile(file, ...rest);
      const name = path.basename(String(file)).replace(/-\d+/, '');
      const tables = namesIn(path.join(dir, 'flushed'), /ldb$/).length;
      handle.sync = () => Promise.resolve(void events.push(`sync ${name}, tables: ${tables}`));
      return handle;
    });
    vi.spyOn(fs.promises, 'unlink').mockImplementation((file) => {
      events.push(`unlink ${path.extname(String(file))}`);
      return unlink(file);
    });
    await flushed.afterSync();
    expect(events.splice(0)).toEqual([
      'sync flushed, tables: 1',
      'sync MANIFEST.part, tables: 1',
      'sync flushed, tables: 1',
      'unlink .log',
    ]);
    await write(engine, 1);
    expect(events).toEqual(['sync state, tables: 1']);
    await engine.close();
  });

  it("frees a compaction's input without a further batch", async () => {
    const { engine, flushed } = await open();
    await write(engine, 9);
    await engine.compact('', '\xff');
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    flushed.start(() => undefined);
    vi.runOnlyPendingTimers();
    vi.useRealTimers();
    await flushed.stop();
    await engine.close();
    expect(namesIn(path.join(dir, 'flushed'), /^\d/)).toEqual(namesIn(dir, /^\d/));
  });

  it('reports other damage, and changes nothing', async () => {
    await compactUnflushed(false);
    await lostKeys();
    const [table = ''] = namesIn(path.join(dir, 'flushed'), /ldb$/);
    const current = fs.readFileSync(path.join(dir, 'CURRENT'));
    fs.truncateSync(path.join(dir, table), 100);
    await expect(open()).rejects.toMatchObject({ code: 'engine_corrupt' });
    expect(fs.readFileSync(path.join(dir, 'CURRENT'))).toEqual(current);
  });

  it('restores a manifest that has lost flushed records', async () => {
    const { engine, flushed } = await open();
    await write(engine, 1);
    const manifest = path.join(dir, namesIn(dir, /^MANIFEST/)[0] ?? '');
    const { size } = fs.statSync(manifest);
    await engine.compact('', '\xff');
    await flushed.afterSync();
    await engine.close();
    fs.truncateSync(manifest, size);
    expect(await lostKeys()).toEqual([]);
  });

  it('never writes to a damaged table, which a recovery shares with the original directory', async () => {
    const sizes = await compactUnflushed(false);
    const added = namesIn(dir, /ldb$/).filter((name) => !sizes.has(name));
    for (const name of added) {
      fs.truncateSync(path.join(dir, name), 1);
      fs.linkSync(path.join(dir, name), path.join(root, name));
    }
    expect(await lostKeys()).toEqual([]);
    expect(added.map((name) => fs.statSync(path.join(root, name)).size)).toEqual(
      added.map(() => 1),
    );
  });

  it('works without hard links, and warns', async () => {
    const failure = Object.assign(new Error('ENOTSUP'), { code: 'ENOTSUP' });
    vi.spyOn(fs.promises, 'link').mockRejectedValue(failure);
    const { engine } = await open();
    await write(engine, 2);
    await engine.close();
    expect(warnings).toEqual([expect.stringContaining('no hard links')]);
    expect(await lostKeys()).toEqual([]);
  });

  it('a directory that moves to Linux is repaired there, and loses its copy', async () => {
    const sizes = await compactUnflushed(false);
    for (const name of namesIn(dir, /ldb$/)) if (!sizes.has(name)) fs.rmSync(path.join(dir, name));
    imitate('linux');
    expect(await lostKeys()).toEqual([]);
    expect(fs.readdirSync(dir)).not.toContain('flushed');
    expect(warnings).toEqual([expect.stringContaining('undid a compaction')]);
  });
});
