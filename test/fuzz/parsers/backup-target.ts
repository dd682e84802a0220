/** Fuzzer for the files of a backup, plain and encrypted. The real writer makes them, and one is then changed. */
import { deepStrictEqual, ok } from 'node:assert';
import { must } from '../../../base/assert.ts';
import type { Random } from '../../../base/env/env.ts';
import { BackupError } from '../../../base/kv/backups.ts';
import { listChains } from '../../../storage/backup/chains.ts';
import { FileCipher, sha256 } from '../../../storage/backup/encryption.ts';
import { listIntervals } from '../../../storage/backup/listing.ts';
import { ManifestReader } from '../../../storage/backup/manifest.ts';
import { checkPoint } from '../../../storage/backup/point-check.ts';
import { storedKey } from '../../../storage/backup/stored-settings.ts';
import { BackupModel, LOCATION } from '../../support/backup-model.ts';
import { mutateBytes, mutateText, pick } from './mutate.ts';
import type { Target } from './target.ts';

const INPUTS_PER_ROUND = 40;
/** Readers yield after each block, and the backups here have a few dozen. More yields mean an endless loop. */
const PAUSES_MAX = 20_000;

interface Change {
  readonly input: string;
  /** True if the checksums no longer match, so that no reader may return other rows or miss the change. */
  readonly isDetectable: boolean;
}

type Mutation = (random: Random, model: BackupModel) => Promise<Change>;

async function writeChain(random: Random): Promise<BackupModel> {
  const model = new BackupModel({ key: pick(random, [undefined, 'k1']) });
  for (const kind of ['full', 'segment', 'segment', 'full', 'segment'] as const) {
    const writes = Array.from({ length: random.int(4, 16) }, (_, i) => [
      `key${random.int(0, 30)}`,
      i > 0 && random.next() < 0.2 ? undefined : 'value'.repeat(random.int(0, 6)),
    ]);
    model.commit(Object.fromEntries(writes) as Record<string, string | undefined>);
    await model[kind]();
  }
  return model;
}

function storedFiles(model: BackupModel): string[] {
  return model.files().filter((name) => !name.endsWith('.written'));
}

const changeBytes: Mutation = (random, model) => {
  const name = pick(random, storedFiles(model));
  let change: Change | undefined;
  model.change(name, (bytes) => {
    const after = mutateBytes(random, bytes);
    change = { input: `${name}: ${after.toString('latin1')}`, isDetectable: !after.equals(bytes) };
    return after;
  });
  return Promise.resolve(must(change));
};

/** Changes the JSON of a manifest, and then encrypts it and corrects its checksum. */
const changeManifest: Mutation = async (random, model) => {
  const name = pick(
    random,
    storedFiles(model).filter((each) => each.startsWith('manifests/')),
  );
  const { lists, files, dataKey, ...header } = await new ManifestReader(model.archive).read({
    name,
  });
  const texts = [JSON.stringify(header), JSON.stringify({ lists, files })];
  const at = random.int(0, 1);
  const [head = '', body = ''] = texts.with(at, mutateText(random, must(texts[at]), texts));
  const line = Buffer.from(`${head}\n`);
  const content = Buffer.concat([
    line,
    new FileCipher(dataKey, name).seal(0, Buffer.from(body), line),
  ]);
  model.change(name, () => Buffer.concat([content, sha256(content)]));
  return { input: `${name}: ${at === 0 ? head : body}`, isDetectable: false };
};

/** Changes a block or a file list behind its checksum, encryption and compression. */
const changeBlock: Mutation = async (random, model) => {
  const { ports } = model.archive;
  const real = model.stores.ports();
  const blocks: Buffer[] = [];
  ports.inflate = async (...args) => must(blocks[blocks.push(await real.inflate(...args)) - 1]);
  await model.verify();
  const block = pick(random, blocks);
  const text = block.toString('latin1');
  const changed = text.startsWith('[{')
    ? Buffer.from(mutateText(random, text, [text]), 'latin1')
    : mutateBytes(random, block);
  ports.inflate = async (...args) => {
    const bytes = await real.inflate(...args);
    return bytes.equals(block) ? changed : bytes;
  };
  return { input: `block: ${changed.toString('latin1')}`, isDetectable: false };
};

const changeName: Mutation = (random, model) => {
  const name = pick(random, model.files());
  const digits = [...name.matchAll(/\d/g)].slice(-30);
  const { index } = pick(random, digits);
  const renamed = `${name.slice(0, index)}${random.int(0, 9)}${name.slice(index + 1)}`;
  const { objects } = model.stores;
  const bytes = must(objects.get(`${LOCATION}/${name}`));
  if (random.next() < 0.5) objects.delete(`${LOCATION}/${name}`);
  objects.set(`${LOCATION}/${renamed}`, bytes);
  return Promise.resolve({ input: `${name} as ${renamed}`, isDetectable: false });
};

async function orRefused<T>(result: Promise<T>): Promise<T | undefined> {
  try {
    return await result;
  } catch (error) {
    if (error instanceof BackupError) return undefined;
    throw error;
  }
}

async function readEverything(
  model: BackupModel,
  asOf: number,
  { isDetectable }: Change,
): Promise<void> {
  const { archive, target, end, now } = model;
  await orRefused(listIntervals(archive));
  await orRefused(listChains(archive).then((chains) => storedKey(archive, chains, new Map())));
  await orRefused(
    checkPoint(archive, { chain: target.chain, fullTs: now, end }, { budgetBytes: 0 }),
  );
  const damaged = await orRefused(model.verify());
  const rows = await orRefused(model.restore(asOf));
  await orRefused(model.expire(now));
  if (!isDetectable) return;
  ok((damaged?.length ?? 0) > 0, 'the verification has not named the changed file');
  if (rows !== undefined) deepStrictEqual(rows, model.expected(asOf));
}

/** Checks that every reader returns a result or a `BackupError`, and that damage never yields wrong rows. */
export const backupFiles: Target = async (random, attempt) => {
  const model = await writeChain(random);
  const { archive, stores } = model;
  const intact = new Map(stores.objects);
  let pauses = 0;
  const pause = (): Promise<void> =>
    ++pauses < PAUSES_MAX ? Promise.resolve() : Promise.reject(new Error('a reader does not end'));
  for (let i = 0; i < INPUTS_PER_ROUND; i++) {
    pauses = 0;
    Object.assign(archive, { ports: stores.ports(), pause });
    stores.objects.clear();
    for (const [path, bytes] of intact) stores.objects.set(path, bytes);
    const mutation = pick(random, [
      changeBytes,
      changeManifest,
      changeManifest,
      changeBlock,
      changeBlock,
      changeName,
    ]);
    const change = await mutation(random, model);
    const asOf = pick(random, [110, 120, 130, 140, 150]);
    await attempt(change.input, () => readEverything(model, asOf, change));
  }
};
