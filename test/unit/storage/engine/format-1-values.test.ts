/** Checks the migration that adds checksums to the values of format 1, and that no other value lacks one (ENGINE-5). */
import { describe, expect, it } from 'vitest';
import { CrashEngine } from '../../../../src/app/sim/crash-engine.ts';
import { SimDisk } from '../../../../src/app/sim/disk.ts';
import { CheckedEngine } from '../../../../storage/engine/checked-engine.ts';
import type { EngineEntry } from '../../../../storage/engine/engine.ts';
import { DamagedEntry } from '../../../../storage/engine/engine.ts';
import { readEntries } from '../../../../storage/engine/read-entries.ts';
import { sealValue } from '../../../../storage/engine/sealed-value.ts';

const MIB = 1 << 20;
const TS = '\x06\x01\x02\x03\x04\x05\x06';
const ATTEMPT = 'a'.repeat(13);

function entry(key: string, value: string): EngineEntry {
  return [key, Buffer.from(value, 'latin1')];
}

/** One entry of each layout, in key order. */
const OLD = [
  entry('\x00local/1/installing', '\x01'),
  entry('\x00local/1/state', '\x01\x00 and the rest of the state'),
  entry('\x00local/255/state', '\xff\x01\x00 and the rest of the state'),
  entry('\x01deleted', `\x00${TS}${ATTEMPT}`),
  entry('\x01empty', `\x01${TS}${ATTEMPT}`),
  entry('\x01row', `\x01${TS}${ATTEMPT}data`),
  entry('\x02deleted', '\x00'),
  entry('\x02row', '\x01data'),
  entry('\x031/part', '\x01\x01k\x01k\x00'),
  entry('\x04', TS),
  entry('\x05list', `${TS}\x00\x00\x00\x01a\x00\x00\x00\x02bc`),
];

const LARGE = Array.from({ length: 10 }, (_, i) =>
  entry(`\x01large ${i}`, `\x01${TS}${ATTEMPT}${String(i).repeat(MIB)}`),
);

const DAMAGES: Readonly<Record<string, (sealed: Buffer) => Buffer>> = {
  'eight zeroed bytes': (sealed) => sealed.fill(0, 0, Math.min(8, sealed.length)),
  'only zeros': (sealed) => sealed.fill(0),
  'a flag in place of the marker': (sealed) => sealed.fill(1, 0, 1),
  'five bytes left': (sealed) => sealed.subarray(0, 5),
  'one byte left': (sealed) => sealed.subarray(0, 1),
  'no byte left': (sealed) => sealed.subarray(0, 0),
};

async function storing(entries: readonly EngineEntry[]): Promise<CrashEngine> {
  const engine = new CrashEngine();
  await engine.open();
  await engine.batch(
    entries.map(([key, value]) => ({ key, value })),
    { sync: true },
  );
  return engine.crash(() => false);
}

async function open(engine: CrashEngine, disk = new SimDisk()): Promise<CheckedEngine> {
  const checked = new CheckedEngine(engine, {
    disk,
    onDamage: () => undefined,
    scheduleRepair: () => true,
  });
  await checked.open();
  return checked;
}

function holds(checked: CheckedEngine, entries: readonly EngineEntry[]): boolean {
  return entries.every(([key, value]) => checked.getSync(key)?.equals(value));
}

describe('the values of format 1', () => {
  it('are readable only after the migration, beside sealed ones', async () => {
    const checked = await open(await storing(OLD));
    for (const [key] of OLD) expect(() => checked.getSync(key), key).toThrow(DamagedEntry);
    const newer = entry('\x05newer', 'any value');
    await checked.batch([{ key: newer[0], value: newer[1] }], { sync: true });
    await checked.sealFormat1Values();
    expect(await readEntries(checked.iterate('', '\x06'))).toEqual([...OLD, newer]);
  });

  it('are sealed in batches of bounded size', async () => {
    const engine = await storing(LARGE);
    const checked = await open(engine);
    const sizes: number[] = [];
    const batch = engine.batch.bind(engine);
    engine.batch = (writes, options) => {
      sizes.push(writes.reduce((sum, { value }) => sum + (value?.length ?? 0), 0));
      return batch(writes, options);
    };
    await checked.sealFormat1Values();
    expect(sizes.map((size) => Math.floor(size / MIB))).toEqual([4, 4, 2, 0]);
    expect(holds(checked, LARGE)).toBe(true);
  });

  it.for([0, 1, 2, 3].flatMap((done) => [true, false].map((isKept) => ({ done, isKept }))))(
    'survive a crash after $done batches (the next one is kept: $isKept)',
    async ({ done, isKept }) => {
      const disk = new SimDisk();
      const engine = await storing([...OLD, ...LARGE]);
      const first = await open(engine, disk);
      engine.dieAfter(done);
      await expect(first.sealFormat1Values()).rejects.toThrow('power failure');
      const second = await open(
        engine.crash(() => isKept),
        disk,
      );
      await second.sealFormat1Values();
      expect(holds(second, [...OLD, ...LARGE])).toBe(true);
    },
  );

  it('are not left unsealed by a lost batch', async () => {
    const disk = new SimDisk();
    const engine = await storing(LARGE);
    await (await open(engine, disk)).sealFormat1Values();
    const restarted = engine.crash(() => false);
    restarted.loseBatch(3);
    await expect(open(restarted, disk)).rejects.toMatchObject({ code: 'engine_corrupt' });
  });

  it('are looked for only once', async () => {
    const disk = new SimDisk();
    const engine = await storing([]);
    await (await open(engine, disk)).sealFormat1Values();
    await engine.batch([{ key: '\x02row', value: Buffer.from('\x01data') }], { sync: true });
    const restarted = await open(
      engine.crash(() => false),
      disk,
    );
    await restarted.sealFormat1Values();
    expect(() => restarted.getSync('\x02row')).toThrow(DamagedEntry);
  });

  it.for(Object.entries(DAMAGES))('do not include a sealed value with %s', async ([, damage]) => {
    const entries = [...OLD, entry('\x06extent', '\x01 of a later format')];
    const checked = await open(
      await storing(entries.map(([key, value]) => [key, damage(sealValue(key, value))])),
    );
    await checked.sealFormat1Values();
    for (const [key] of entries) expect(() => checked.getSync(key), key).toThrow(DamagedEntry);
  });
});
