/** Checks that silent corruption or loss of data by the disk or LevelDB is detected (ENGINE-5 and ENGINE-6). */
import { describe, expect, it } from 'vitest';
import { CrashEngine } from '../../../../src/app/sim/crash-engine.ts';
import { SimDisk } from '../../../../src/app/sim/disk.ts';
import { seededRandom } from '../../../../src/app/sim/world.ts';
import { crc32Text } from '../../../../base/checksum.ts';
import { PREVIOUS_VERSION, RELEASE_VERSION } from '../../../../base/version.ts';
import { CheckedEngine } from '../../../../storage/engine/checked-engine.ts';
import { EngineError } from '../../../../storage/engine/engine.ts';

const BATCHES = 6;

async function written(): Promise<{ disk: SimDisk; stored: CrashEngine }> {
  const disk = new SimDisk();
  const engine = new CrashEngine();
  const checked = new CheckedEngine(engine, { disk, onDamage: () => undefined });
  await checked.open();
  for (let i = 0; i < BATCHES; i++) {
    const value = Buffer.from(`value ${i}`);
    await checked.batch([{ key: `key ${i}`, value }], {
      sync: true,
      isReliedOn: i === BATCHES - 1,
    });
  }
  return { disk, stored: engine.crash(() => false) };
}

describe('a checked engine', () => {
  it('opens with all written data', async () => {
    const { disk, stored } = await written();
    const checked = new CheckedEngine(stored, { disk, onDamage: () => undefined });
    await checked.open();
    expect(checked.getSync('key 0')?.toString()).toBe('value 0');
  });

  it('does not open when any batch is missing', async () => {
    // Start at 1, because batch 0 is the marker that the first `open` wrote.
    for (let place = 1; place <= BATCHES; place++) {
      const { disk, stored } = await written();
      stored.loseBatch(place);
      const checked = new CheckedEngine(stored, { disk, onDamage: () => undefined });
      await expect(checked.open(), `batch ${place}`).rejects.toMatchObject({
        code: 'engine_corrupt',
      });
    }
  });

  it('reports a corrupt entry before returning it to a reader', async () => {
    let damageCount = 0;
    for (let seed = 1; seed <= 50; seed++) {
      const { disk, stored } = await written();
      stored.flipBit(seededRandom(seed));
      const reported: unknown[] = [];
      const checked = new CheckedEngine(stored, {
        disk,
        onDamage: (error) => reported.push(error),
      });
      await checked.open();
      const cursor = checked.iterate('key', 'kez');
      const read = cursor.nextBatch(BATCHES + 1);
      await read.then(
        (entries) => expect(entries.map(([, value]) => value.toString())).toContain('value 0'),
        () => damageCount++,
      );
      expect(reported).toHaveLength(await read.then(() => 0).catch(() => 1));
    }
    // The remaining flips hit batch markers, which hold no data.
    expect(damageCount).toBeGreaterThan(10);
  });

  it('reports a failed batch write to onDamage as well as to the caller', async () => {
    const { disk, stored } = await written();
    const reported: unknown[] = [];
    const checked = new CheckedEngine(stored, { disk, onDamage: (error) => reported.push(error) });
    await checked.open();
    const full = new EngineError('engine_io', 'No space left on device');
    stored.batch = () => Promise.reject(full);
    await expect(checked.batch([], { sync: true })).rejects.toBe(full);
    expect(reported).toEqual([full]);
  });

  it('raises the format version to the previous release on open, before any write', async () => {
    const { disk, stored } = await written();
    const older = 'format 2, batches 6, checksum ';
    await disk.replace('state-mark', Buffer.from(`${older}${crc32Text(older)}\n`));
    await new CheckedEngine(stored, { disk, onDamage: () => undefined }).open();
    expect((await disk.readAll('state-mark'))?.toString()).toMatch(
      `format ${PREVIOUS_VERSION}, batches 6, `,
    );
  });

  it('keeps a format version that was set, also across batches and restarts', async () => {
    const { disk, stored } = await written();
    const open = async (): Promise<CheckedEngine> => {
      const checked = new CheckedEngine(stored, { disk, onDamage: () => undefined });
      await checked.open();
      return checked;
    };
    for (const version of [PREVIOUS_VERSION, RELEASE_VERSION]) {
      const checked = await open();
      await Promise.all([
        checked.batch([], { sync: true, isReliedOn: true }),
        checked.format.setVersion(version),
      ]);
      expect((await open()).format.version).toBe(version);
    }
    expect((await disk.readAll('state-mark'))?.toString()).toMatch(
      `format ${RELEASE_VERSION}, batches 8, `,
    );
  });

  it('refuses to open data in a newer format', async () => {
    const { disk, stored } = await written();
    const text = (await disk.readAll('state-mark'))?.toString() ?? '';
    expect(text).toMatch(`format ${RELEASE_VERSION}, batches 6, `);
    const newer = `format ${RELEASE_VERSION + 1}, batches 6, checksum `;
    await disk.replace('state-mark', Buffer.from(`${newer}${crc32Text(newer)}\n`));
    const checked = new CheckedEngine(stored, { disk, onDamage: () => undefined });
    await expect(checked.open()).rejects.toMatchObject({
      code: 'engine_version',
      message: expect.stringContaining('newer') as string,
    });
  });
});
