/** The tests that every implementation of `BackupPorts` must pass. */
import { randomBytes, randomUUID } from 'node:crypto';
import { beforeEach, expect, it } from 'vitest';
import type { BackupPorts, ObjectStore } from '../../base/env/object-store.ts';

export const NEVER = new AbortController().signal;
export const WHOLE = { offset: 0, length: Number.MAX_SAFE_INTEGER };

export function put(store: ObjectStore, name: string, text = name): Promise<boolean> {
  return store.create(name, [Buffer.from(text)], NEVER);
}

export async function textOf(
  store: ObjectStore,
  name: string,
  part = WHOLE,
): Promise<string | undefined> {
  return (await store.read(name, part, NEVER))?.toString();
}

export function namesIn(store: ObjectStore, folder = ''): Promise<string[]> {
  return Array.fromAsync(store.list(folder, NEVER), ({ name }) => name);
}

/** `base` is the start of a location, such as `file:`. Each call of `portsOf` stands for another node. */
export function objectStoreContract(base: string, portsOf: () => BackupPorts): void {
  let location: string;
  let store: ObjectStore;

  beforeEach(() => {
    location = base + randomUUID();
    store = portsOf().open(`${location}/`);
  });

  it('starts empty, under a canonical location', async () => {
    expect(store.location).toBe(location);
    expect(await namesIn(store)).toEqual([]);
    expect(await textOf(store, 'a/b')).toBeUndefined();
    await store.remove('a/b', NEVER);
  });

  it('never overwrites an object, until it is removed', async () => {
    expect(await put(store, 'a/b', 'first')).toBe(true);
    expect(await put(store, 'a/b', 'second')).toBe(false);
    expect(await textOf(store, 'a/b')).toBe('first');
    await store.remove('a/b', NEVER);
    expect(await namesIn(store)).toEqual([]);
    expect(await put(store, 'a/b', 'third')).toBe(true);
  });

  it('lets exactly one of several concurrent writers create a name', async () => {
    const texts = ['0', '1', '2', '3', '4', '5'].map((digit) => digit.repeat(100_000));
    const results = await Promise.all(
      texts.map((text) => put(portsOf().open(location), 'x', text)),
    );
    expect(results.filter(Boolean)).toHaveLength(1);
    expect(await textOf(store, 'x')).toBe(texts[results.indexOf(true)]);
  });

  it.each([
    [0, 3, '012'],
    [4, 6, '456789'],
    [8, 100, '89'],
    [3, 0, ''],
    [10, 1, ''],
    [99, 1, ''],
  ])('reads from offset %i with length %i', async (offset, length, text) => {
    await put(store, 'digits', '0123456789');
    expect(await textOf(store, 'digits', { offset, length })).toBe(text);
  });

  it('stores empty and large objects', async () => {
    const large = [5 << 20, 0, 1, 70_000, 4 << 20].map((size) => randomBytes(size));
    for (const [name, parts] of Object.entries({ empty: [], large })) {
      expect(await store.create(name, parts, NEVER)).toBe(true);
      expect((await store.read(name, WHOLE, NEVER))?.equals(Buffer.concat(parts))).toBe(true);
    }
  });

  it('lists a folder recursively in the order of the names, with sizes', async () => {
    const names = ['B', 'a-1', 'a.1', 'a/b/c', 'a/d', 'a0', 'ab/e'];
    for (const name of names.toReversed()) await put(store, name);
    await put(portsOf().open(`${location}2`), 'elsewhere');
    expect(await namesIn(store)).toEqual(names);
    const found = await Array.fromAsync(store.list('a/', NEVER));
    expect(found).toEqual([
      { name: 'a/b/c', sizeBytes: 5 },
      { name: 'a/d', sizeBytes: 3 },
    ]);
  });

  it.each(['', '..', '../x', 'a/../../x', '/x', 'a//b', '%2e%2e/x', 'a\\b', 'a\0', 'a?b', 'a\n'])(
    'refuses the name %j',
    async (name) => {
      const error = { code: 'damaged' };
      await expect(put(store, name)).rejects.toMatchObject(error);
      await expect(textOf(store, name)).rejects.toMatchObject(error);
      await expect(store.remove(name, NEVER)).rejects.toMatchObject(error);
      await expect(namesIn(store, `${name}/`)).rejects.toMatchObject(error);
    },
  );

  it("rejects with the signal's reason", async () => {
    const reason = new Error('cancelled');
    const controller = new AbortController();
    controller.abort(reason);
    const { signal } = controller;
    await expect(store.create('x', [], signal)).rejects.toBe(reason);
    await expect(store.read('x', WHOLE, signal)).rejects.toBe(reason);
    await expect(store.remove('x', signal)).rejects.toBe(reason);
    await expect(store.list('', signal)[Symbol.asyncIterator]().next()).rejects.toBe(reason);
    expect(await namesIn(store)).toEqual([]);
  });

  it('inflates only to the stated size', async () => {
    const ports = portsOf();
    for (const plain of [Buffer.alloc(0), Buffer.alloc(100_000, 'abc')]) {
      const packed = await ports.deflate(plain);
      expect(packed.length).toBeLessThan(1000);
      expect((await ports.inflate(packed, plain.length)).equals(plain)).toBe(true);
      await expect(ports.inflate(packed, plain.length + 1)).rejects.toThrow();
      await expect(ports.inflate(packed, plain.length - 1)).rejects.toThrow();
      await expect(ports.inflate(packed.subarray(0, -1), plain.length)).rejects.toThrow();
    }
  });

  it('does not know a key that is not configured', async () => {
    await expect(portsOf().key('constructor')).rejects.toMatchObject({ code: 'wrong_key' });
  });
}
