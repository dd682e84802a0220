/** Tests saved images, and what forks and images keep of the nodes' learned state. */
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import type { Cluster, ClusterOptions } from '../../../src/testing/index.ts';
import { ImageError, createCluster } from '../../../src/testing/index.ts';
import { LACKS, imitate } from '../../support/systems.ts';

const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-image-'));
const file = path.join(dir, 'new folder', 'image');
const READ = 'SELECT v FROM t WHERE id = 1';
const opened: Cluster[] = [];
let base: Cluster;

async function open(options: ClusterOptions): Promise<Cluster> {
  const cluster = await createCluster({ time: 'virtual', ...options });
  opened.push(cluster);
  return cluster;
}

beforeAll(async () => {
  base = await open({});
  await base.query(
    "CREATE TABLE t (id serial PRIMARY KEY, v text); INSERT INTO t (v) VALUES ('a')",
  );
  await base.saveImage({ file, key: 'v1' });
});

afterAll(async () => {
  for (const cluster of opened) await cluster.close();
  fs.rmSync(dir, { recursive: true });
});

it('is named by a URL too', async () => {
  for (const image of [pathToFileURL(file), { file: pathToFileURL(file), key: 'v1' }])
    expect((await (await open({ image })).query(READ)).rows).toEqual([{ v: 'a' }]);
});

it('starts with the saved rows and sequences, survives a crash, and resets to them', async () => {
  const db = await open({ image: { file, key: 'v1' } });
  expect(db.nodes).toEqual([1, 2, 3]);
  await db.query("INSERT INTO t (v) VALUES ('b')");
  await db.crash(1);
  expect((await db.query('TABLE t')).rows).toEqual([
    { id: 1, v: 'a' },
    { id: 2, v: 'b' },
  ]);
  await db.reset();
  expect((await db.query('TABLE t')).rows).toEqual([{ id: 1, v: 'a' }]);
});

it('has the commits that a crashed node missed, and no open transaction', async () => {
  const db = await base.fork();
  await db.crash(1);
  await db.query("UPDATE t SET v = 'committed'");
  await (await db.connect()).query("BEGIN; UPDATE t SET v = 'open'");
  await db.saveImage(path.join(dir, 'faults'));
  const copy = await open({ image: path.join(dir, 'faults') });
  expect((await copy.query('SELECT v FROM t FOR UPDATE NOWAIT')).rows).toEqual([
    { v: 'committed' },
  ]);
});

it("starts at the machine's date or a given one, however far the saved clock was ahead", async () => {
  const image = path.join(dir, 'ahead');
  const db = await base.fork();
  await db.advance('520 weeks');
  await db.query("UPDATE t SET v = 'late'");
  await db.saveImage(image);
  for (const now of [undefined, new Date('1999-06-01')]) {
    const copy = await open({ image, now });
    const { rows } = await copy.query("UPDATE t SET v = v || '!' RETURNING v, now()");
    expect(rows[0]?.v).toBe('late!');
    expect(Math.abs(Number(rows[0]?.now) - Number(now ?? Date.now()))).toBeLessThan(86_400_000);
  }
});

it('is saved on Windows although another worker is just reading it', async () => {
  imitate('win32');
  const rename = vi.spyOn(fs, 'renameSync').mockImplementationOnce(() => {
    throw Object.assign(new Error('EPERM'), { code: 'EPERM' });
  });
  await (await base.fork()).saveImage(path.join(dir, 'windows'));
  expect(rename).toHaveBeenCalledTimes(2);
});

it.skipIf(LACKS.replaceOpenFile)(
  'is replaced as a whole, so a reader of the old file is not disturbed',
  async () => {
    const before = fs.readFileSync(file);
    const reader = fs.openSync(file, 'r');
    const db = await base.fork();
    await Promise.all([db, base].map((each) => each.saveImage({ file, key: 'v1' })));
    expect(fs.readFileSync(reader).equals(before)).toBe(true);
    fs.closeSync(reader);
    expect(fs.readFileSync(file).equals(before)).toBe(false);
    expect(fs.readdirSync(path.dirname(file))).toEqual(['image']);
  },
);

it('is refused if it is missing, damaged or outdated', async () => {
  const bytes = fs.readFileSync(file);
  const flipped = (at: number): Buffer => Buffer.from(bytes).fill(~bytes[at]! & 255, at, at + 1);
  const [checksumAt, buildAt] = [14, 46];
  const ofOtherBuild = flipped(buildAt);
  createHash('sha256')
    .update(ofOtherBuild.subarray(buildAt))
    .digest()
    .copy(ofOtherBuild, checksumAt);
  const cases: [Buffer | undefined, string, string][] = [
    [undefined, 'missing', 'does not exist'],
    [Buffer.alloc(0), 'damaged', 'is not a Quorate image'],
    [Buffer.from('CREATE TABLE t ()'), 'damaged', 'is not a Quorate image'],
    ...[20, 60, bytes.length - 1].flatMap((at): typeof cases => [
      [bytes.subarray(0, at), 'damaged', 'is truncated or damaged'],
      [flipped(at), 'damaged', 'is truncated or damaged'],
    ]),
    [ofOtherBuild, 'outdated', 'another build of Quorate'],
    [bytes, 'outdated', 'it has the key "v1" instead of "v2"'],
  ];
  const image = { file: path.join(dir, 'bad'), key: 'v2' };
  for (const [contents, reason, text] of cases) {
    if (contents !== undefined) fs.writeFileSync(image.file, contents);
    const error: unknown = await createCluster({ image }).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(ImageError);
    expect(error).toMatchObject({ reason, message: expect.stringContaining(text) });
  }
});

it('rejects invalid arguments', async () => {
  await expect(createCluster({ image: file, nodes: 1 })).rejects.toThrow('with nodes: 3, not 1');
  await expect(createCluster({ image: dir })).rejects.toThrow(`cannot read image "${dir}"`);
  await expect(createCluster({ image: 7 as never })).rejects.toThrow('must be a file path');
  await expect(base.saveImage({ file, key: 1 as never })).rejects.toThrow('must be a string');
  await expect(base.saveImage(path.dirname(file))).rejects.toThrow('cannot write image');
  expect(fs.readdirSync(dir).filter((name) => name.endsWith('.tmp'))).toEqual([]);
});

it.each([
  ['a fork', (db: Cluster) => db.fork()],
  [
    'an image',
    async (db: Cluster) => {
      await db.saveImage(path.join(dir, 'learned'));
      return open({ image: path.join(dir, 'learned'), now: '1999-01-01' });
    },
  ],
])('%s knows which reads wait for each other, and which need not', async (_, copyOf) => {
  const ONLY_READ = 'SELECT id, v FROM t WHERE id = 1';
  const waits = async (db: Cluster, text: string): Promise<boolean> => {
    const [holder, waiter] = [await db.node(2).connect(), await db.node(3).connect()];
    for (const each of ['BEGIN', text]) await holder.query(each);
    await waiter.query('SET statement_timeout = 300; BEGIN');
    const hasWaited = await waiter.query(text).then(
      () => false,
      () => true,
    );
    for (const session of [holder, waiter]) await session.query('ROLLBACK');
    return hasWaited;
  };
  const db = await base.fork();
  await db.transaction((tx) => tx.query(ONLY_READ));
  await db.transaction(async (tx) => {
    await tx.query(READ);
    await tx.query("UPDATE t SET v = 'b' WHERE id = 1");
  });
  const copy = await copyOf(db);
  expect([await waits(copy, ONLY_READ), await waits(copy, READ)]).toEqual([false, true]);
});
