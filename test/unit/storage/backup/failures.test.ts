/** Checks how the backup format handles damage, gaps, wrong keys, failed writes and rival writers. */
import { describe, expect, it } from 'vitest';
import { must } from '../../../../base/assert.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { sha256 } from '../../../../storage/backup/encryption.ts';
import type { ScrubPosition } from '../../../../storage/backup/point-check.ts';
import { checkPoint } from '../../../../storage/backup/point-check.ts';
import { BackupModel, LOCATION } from '../../../support/backup-model.ts';

function rows(tag: string, count = 12): Record<string, string> {
  return Object.fromEntries(
    Array.from({ length: count }, (_, i) => [`secret${i}`, `${tag} value ${i}`]),
  );
}

/** A full backup at 110, and segments that end at 120, 130 and 140. */
async function chain(options: ConstructorParameters<typeof BackupModel>[0] = {}) {
  const model = new BackupModel(options);
  model.commit(rows('first'));
  const full = await model.full();
  const segments = [];
  for (const tag of ['a', 'b', 'c']) {
    model.commit(rows(tag, 3));
    segments.push((await model.segment()).name);
  }
  return { model, full: full.name, segments };
}

function failure(code: string, text: string): object {
  return { code, message: expect.stringContaining(text) as string };
}

function flip(bytes: Buffer): Buffer {
  bytes.writeUInt8(bytes.readUInt8(bytes.length >> 1) ^ 1, bytes.length >> 1);
  return bytes;
}

/** Edits a manifest and corrects its checksum. */
function rewrite(from: string | RegExp, to: string): (bytes: Buffer) => Buffer {
  return (bytes) => {
    const content = Buffer.from(
      bytes.toString('latin1', 0, bytes.length - 32).replace(from, to),
      'latin1',
    );
    return Buffer.concat([content, sha256(content)]);
  };
}

function dataOf(model: BackupModel, manifest: string): string[] {
  return model.files().filter((name) => name.startsWith(manifest.replace('manifests', 'data')));
}

describe('reading', () => {
  it('includes a commit at the end of an interval, and not one tick earlier', async () => {
    const { model } = await chain();
    for (const ts of [110, 119, 120, 121, 129, 130, 140])
      expect(await model.restore(ts)).toEqual(model.expected(ts));
    for (const ts of [104, 146])
      await expect(model.restore(ts)).rejects.toMatchObject({ code: 'not_covered' });
  });

  it.each([undefined, 'k1'])('names any file that is damaged or missing (key: %s)', async (key) => {
    const { model, segments } = await chain({ key });
    const edits = [flip, (bytes: Buffer) => bytes.subarray(0, -1), () => undefined];
    for (const name of model.files().filter((each) => !each.endsWith('.written'))) {
      // Without its last manifest, a chain just ends earlier.
      for (const edit of name === segments[2] ? edits.slice(0, 2) : edits) {
        const undo = model.change(name, edit);
        expect(await model.verify(false)).toEqual([name]);
        await expect(model.restore()).rejects.toMatchObject(failure('damaged', name));
        undo();
      }
    }
  });

  it('does not report files that expire during a verification', async () => {
    const { model } = await chain();
    await model.full();
    model.commit(rows('d', 3));
    const lost = must(dataOf(model, (await model.segment()).name)[0]);
    model.change(lost, () => undefined);
    model.stores.fault = ({ path }) => {
      if (!path.includes('/data/')) return undefined;
      model.stores.fault = () => undefined;
      return model.expire(145).then(() => undefined);
    };
    expect(await model.verify()).toEqual([lost]);
    await expect(model.restore(130)).rejects.toMatchObject({ code: 'not_covered' });
  });

  it('restores the times before a gap, and those after the next full backup', async () => {
    const { model, segments } = await chain();
    const lost = must(segments[1]);
    model.change(lost, () => undefined);
    expect(await model.restore(120)).toEqual(model.expected(120));
    for (const ts of [126, 135, undefined])
      await expect(model.restore(ts)).rejects.toMatchObject(failure('damaged', lost));
    await model.full();
    expect(await model.restore()).toEqual(model.expected(140));
  });

  it('does not fall back to an earlier chain when the newest manifest is lost', async () => {
    const { model } = await chain();
    const later = new BackupModel({ stores: model.stores, start: 500 });
    const { name } = await later.full();
    later.change(name, () => undefined);
    await expect(model.restore()).rejects.toMatchObject(failure('damaged', name));
  });

  it('uses an older full backup if any file of the newest one is damaged', async () => {
    const { model } = await chain();
    const { name } = await model.full();
    model.commit(rows('d', 3));
    await model.segment();
    for (const file of [name, ...dataOf(model, name)]) {
      const undo = model.change(file, flip);
      expect(await model.restore()).toEqual(model.expected(model.now));
      undo();
    }
  });

  it('takes a changed format number for damage', async () => {
    const { model } = await chain();
    const { name } = await model.full();
    model.change(name, (bytes) => bytes.fill('3', '{"format":'.length, '{"format":1'.length));
    expect(await model.verify()).toEqual([name]);
    expect(await model.restore()).toEqual(model.expected(model.now));
  });

  it.each([1, 200_000])(
    'scrubs every file in turn with a budget of %d bytes',
    async (budgetBytes) => {
      const { model, full } = await chain({ key: 'k1' });
      const point = { chain: model.target.chain, fullTs: 110 as Timestamp, end: model.end };
      const files = model.files().filter((name) => name.startsWith('data/'));
      expect(dataOf(model, full).length).toBeGreaterThan(1);
      let scrubFrom: ScrubPosition | undefined;
      for (const name of files.toReversed()) {
        const undo = model.change(name, flip);
        let found: string | undefined;
        for (let checks = 0; found === undefined && checks < files.length; checks++) {
          const check = await checkPoint(model.archive, point, { budgetBytes, scrubFrom });
          expect(check.scrubbedBytes).toBeLessThan(budgetBytes + 65_536);
          [found, scrubFrom] = [check.damage?.file, check.scrubFrom];
        }
        expect(found).toBe(name);
        undo();
      }
    },
  );

  it('refuses a newer format and the data of a newer release', async () => {
    const { model, full, segments } = await chain();
    for (const name of [full, ...segments]) {
      for (const edit of [
        rewrite(/"format":\d+/, '"format":99'),
        rewrite(/"release":\d+/, '"release":999'),
      ]) {
        const undo = model.change(name, edit);
        await expect(model.restore()).rejects.toMatchObject(failure('newer_format', name));
        await expect(model.verify()).rejects.toMatchObject(failure('newer_format', name));
        undo();
      }
    }
  });

  it('does not choose between two other clusters that wrote during the same period', async () => {
    const { model } = await chain();
    const rival = (await chain({ stores: model.stores, source: 'b', start: 105 })).model;
    const reader = new BackupModel({ stores: model.stores, source: 'c' });
    for (const ts of [125, undefined])
      await expect(reader.restore(ts)).rejects.toMatchObject({ code: 'in_use' });
    expect(await model.restore(122)).toEqual(model.expected(122));
    expect(await rival.restore(122)).toEqual(rival.expected(122));
  });
});

describe('encryption', () => {
  it('hides keys and values, and refuses a wrong key', async () => {
    const { model } = await chain({ key: 'k1' });
    for (const bytes of model.stores.objects.values()) expect(bytes.includes('secret')).toBe(false);
    await expect(model.restore(120, { key: 'k2' })).rejects.toMatchObject({ code: 'wrong_key' });
    model.stores.keys.set('renamed', must(model.stores.keys.get('k1')));
    expect(await model.restore(120, { key: 'renamed' })).toEqual(model.expected(120));
    const plain = (await chain()).model;
    await expect(plain.restore(120, { key: 'k1' })).rejects.toMatchObject({
      code: 'not_encrypted',
    });
  });

  it('detects a changed header, and an unencrypted segment in the chain', async () => {
    const { model, segments } = await chain({ key: 'k1' });
    const undo = model.change(must(segments[2]), rewrite('"to":140', '"to":150'));
    await expect(model.restore()).rejects.toMatchObject(failure('damaged', 'authentication'));
    undo();
    const forger = new BackupModel({ stores: model.stores });
    Object.assign(forger, { now: model.now, end: model.end });
    forger.commit({ forged: '1' });
    const { name } = await forger.segment();
    expect(await model.verify()).toEqual([name]);
    await expect(model.restore()).rejects.toMatchObject(failure('damaged', 'not encrypted'));
  });
});

describe('writing', () => {
  it('leaves no files when the store fills up at any point', async () => {
    const model = new BackupModel();
    model.commit(rows('first'));
    for (let bytes = 0; bytes < 900; bytes += 60) {
      model.stores.capacityBytes = bytes;
      await expect(model.full()).rejects.toMatchObject({ code: 'store_full' });
      expect(model.files()).toEqual([]);
    }
  });

  it('accepts a manifest whose creation took effect although it failed', async () => {
    for (const fault of ['lost_reply', 'repeated'] as const) {
      const model = new BackupModel();
      model.commit(rows('first'));
      const faults = [fault];
      model.stores.fault = ({ kind, path }) =>
        kind === 'create' && path.includes('manifests/') ? faults.pop() : undefined;
      await model.full();
      expect(await model.restore()).toEqual(model.expected(110));
    }
  });

  it('lets only one of two writers commit a segment, and retention removes the other', async () => {
    const { model } = await chain();
    const { end } = model;
    model.commit(rows('winner'));
    await model.segment();
    const [files, expected] = [model.files(), model.expected(model.now)];
    model.end = end;
    model.commit(rows('loser'));
    await expect(model.segment()).rejects.toMatchObject({ code: 'in_use' });
    await model.expire(undefined);
    expect(model.files()).toEqual(files);
    expect(await model.restore()).toEqual(expected);
  });

  it('keeps a stale writer from committing a full backup whose files were removed', async () => {
    const { model } = await chain();
    let isSwept = false;
    model.stores.fault = ({ kind, path }) => {
      if (isSwept || kind !== 'create' || !path.includes('manifests/')) return undefined;
      isSwept = true;
      return model.expire(undefined).then(() => undefined);
    };
    await expect(model.full()).rejects.toMatchObject({ code: 'in_use' });
    expect(await model.verify()).toEqual([]);
  });
});

describe('retention', () => {
  it('stays consistent when it is interrupted at any removal', async () => {
    const { model, full } = await chain();
    await model.full();
    model.commit(rows('d', 3));
    await model.segment();
    for (let allowed = 0, isDone = false; !isDone; allowed++) {
      let left = allowed;
      model.stores.fault = ({ kind }) => (kind === 'remove' && left-- <= 0 ? 'error' : undefined);
      isDone = await model.expire(145).then(
        () => true,
        () => false,
      );
      expect(await model.verify()).toEqual([]);
      expect(await model.restore(145)).toEqual(model.expected(145));
    }
    expect(model.files().filter((name) => name.includes(full.slice(-21)))).toEqual([]);
  });

  it.each([
    ['lacks a file', () => undefined],
    ['has a flipped bit', flip],
  ])('keeps old backups while the newer full backup %s', async (_, damage) => {
    const { model } = await chain();
    const later = new BackupModel({ stores: model.stores, start: 500 });
    later.commit(rows('later'));
    const undo = later.change(must(dataOf(later, (await later.full()).name)[0]), damage);
    await later.expire(9000);
    expect(await model.restore(140)).toEqual(model.expected(140));
    undo();
    await later.expire(9000);
    expect(later.files().filter((name) => !name.includes(later.target.chain))).toEqual([]);
    expect(await later.restore()).toEqual(later.expected(510));
  });

  it('leaves other clusters, nested locations and foreign files alone', async () => {
    const { model } = await chain();
    const { objects } = model.stores;
    const successor = new BackupModel({ stores: model.stores, start: 500, source: 'b' });
    for (const name of model.files())
      for (const nested of ['inner', 'data', `data/${successor.target.chain}`])
        objects.set(`${LOCATION}/${nested}/${name}`, Buffer.from('nested'));
    objects.set(`${LOCATION}/manifests/notes.txt`, Buffer.from('foreign'));
    await successor.full();
    const files = model.files();
    await successor.expire(9000);
    expect(model.files()).toEqual(files);
    expect(await successor.verify()).toEqual([]);
  });
});

describe('deep verification', () => {
  const INDEX = '\x10\x01\x05\x01\x01';

  it.each([false, true])(
    'compares full backups, except dropped indexes (%s)',
    async (isDropped) => {
      const model = new BackupModel();
      model.commit({ [`${INDEX}row\x01`]: 'purged' });
      await model.full();
      model.commit(isDropped ? { [`drop ${INDEX}`]: '' } : {});
      model.commit({ [`drop ${INDEX}`]: undefined });
      if (!isDropped) model.versions.pop();
      await model.segment();
      model.versions.shift();
      const { name } = await model.full();
      expect(await model.verify(false)).toEqual([]);
      expect(await model.verify(true)).toEqual(isDropped ? [] : [name]);
    },
  );
});
