/**
 * The part of a cut-over that has a timeout. It stops the writes to the publisher, and brings the subscriber to the
 * same state. It reads no rows of tables, and of the catalog only the list of relations.
 */
import type { Snapshots } from './compare/compare-tables.ts';
import { takeSnapshot } from './compare/snapshots.ts';
import { runHook } from './hooks.ts';
import type { Link } from './link.ts';
import type { Migration } from './migration.ts';
import { counted, listed, withTimeLimit } from './migration.ts';
import { listRelations } from './relations.ts';
import { requireUnchangedSchema, saveFingerprint, takeFingerprint } from './schema/fingerprint.ts';
import { addWithheldChecks } from './schema/unvalidated-checks.ts';
import { SequenceCopier } from './sequences.ts';
import type { Server } from './server.ts';
import { MigrationError } from './server.ts';
import { forbidWrites, terminateSessionsBefore } from './write-fence.ts';

export interface PauseOptions {
  readonly replicatesBack: boolean;
  /** If true, clients can still connect to the old primary. */
  readonly allowsReads: boolean;
  /** If true, the user copies the large objects, or does without them. */
  readonly skipsLargeObjects: boolean;
  /** When the checksums are compared, relative to the pause. */
  readonly checksums: 'after' | 'during' | 'never';
  readonly timeoutMs: number;
  /** A shell command of the user. */
  readonly onPause: string | undefined;
}

interface Prepared {
  readonly sequences: SequenceCopier;
  readonly relations: string;
  readonly excluded: readonly string[];
}

export class WritePause {
  readonly #migration: Migration;
  readonly #link: Link;
  readonly #options: PauseOptions;
  readonly #prepared: Prepared;
  #startMs = 0;
  /** What the pause is doing, for the message of a timeout. */
  #step = 'running --on-pause';

  private constructor(migration: Migration, link: Link, options: PauseOptions, prepared: Prepared) {
    this.#migration = migration;
    this.#link = link;
    this.#options = options;
    this.#prepared = prepared;
  }

  static async prepare(
    migration: Migration,
    link: Link,
    excluded: readonly string[],
    options: PauseOptions,
  ): Promise<WritePause> {
    const relations = await storedRelations(link.publisher);
    await requireUnchangedSchema(migration, link.publisher);
    await refuseLargeObjects(link, options);
    const sequences = await SequenceCopier.between(link.publisher, link.subscriber);
    if (sequences.missing.length > 0) {
      migration.print(
        `These sequences do not exist in ${link.subscriber.name}, and are not set: ${listed(sequences.missing)}.`,
      );
    }
    await sequences.copy(migration.signal);
    return new WritePause(migration, link, options, { sequences, relations, excluded });
  }

  /** The time since the pause began, with its unit. */
  get elapsed(): string {
    return `${((performance.now() - this.#startMs) / 1000).toFixed(2)} s`;
  }

  /** Afterwards both databases have the same contents. Returns the publisher's position after its last write. */
  stopWrites(snapshots: Snapshots): Promise<string> {
    const limit = {
      ms: this.#options.timeoutMs,
      describe: () => `the write pause reached --timeout while ${this.#step}.`,
      signal: this.#migration.signal,
    };
    this.#startMs = performance.now();
    return withTimeLimit(this.#migration, limit, async (signal) => {
      const closeSnapshots = (): void => {
        for (const session of [snapshots.postgres, snapshots.quorate]) session.destroy();
      };
      signal.addEventListener('abort', closeSnapshots);
      const position = await this.#run(snapshots, signal).finally(() =>
        signal.removeEventListener('abort', closeSnapshots),
      );
      signal.throwIfAborted();
      return position;
    });
  }

  /** This reads the publisher's recent log again, so it is left until after the pause if the application is paused. */
  async requireNoWritesAfter(position: string, signal: AbortSignal): Promise<void> {
    if (this.#options.onPause !== undefined) return;
    if (!(await this.#link.hasChangesAfter(position, signal))) return;
    throw new MigrationError(
      `a client has written to ${this.#link.publisher.name} during the pause. ` +
        'Stop the application first, or pause it with --on-pause.',
    );
  }

  async #run(snapshots: Snapshots, signal: AbortSignal): Promise<string> {
    const link = this.#link;
    const { publisher, subscriber } = link;
    const { allowsReads, onPause, checksums, replicatesBack } = this.#options;
    const { sequences, relations, excluded } = this.#prepared;
    const report = (text: string): void => this.#migration.print(`${this.elapsed}: ${text}`);

    await runHook('--on-pause', onPause, signal);
    if (onPause !== undefined) report('the application is paused.');

    this.#step = `making ${publisher.name} read-only and ending its sessions`;
    const since = await forbidWrites(publisher, signal, { allowsReads, excluded });
    report(`${publisher.name} is read-only.`);

    this.#step = `waiting for ${subscriber.name} to apply the last changes`;
    // A session that was logging in during the first round may have got the old default.
    let position: string;
    do position = await link.catchUp(signal);
    while (await terminateSessionsBefore(publisher, since, signal));
    if ((await storedRelations(publisher)) !== relations) {
      throw new MigrationError(
        `a table or sequence has just been created or dropped in ${publisher.name}.`,
      );
    }
    await refuseLargeObjects(link, this.#options);
    report(`${subscriber.name} has all changes.`);

    this.#step = 'copying the sequences';
    await sequences.copy(signal);
    report(
      `${subscriber.name} has the positions of ${counted(sequences.sequences.length, 'sequence')}.`,
    );

    this.#step = 'ending the replication';
    // Disabled before the other slot exists, so that no change can return to its origin.
    await link.alter('DISABLE');
    if (
      subscriber.name === 'Quorate' &&
      (await addWithheldChecks(publisher, subscriber, 'DOMAIN')) > 0
    )
      await saveFingerprint(subscriber, subscriber.name, await takeFingerprint(subscriber));
    if (checksums !== 'never')
      await Promise.all([snapshots.postgres, snapshots.quorate].map(takeSnapshot));

    this.#step = `creating a slot in ${subscriber.name}`;
    if (replicatesBack) await link.reverse.createSlot(signal);

    this.#step = `checking that ${publisher.name} is not written`;
    await this.requireNoWritesAfter(position, signal);
    return position;
  }
}

/** The subscriber's copies count too, because the publisher may have removed the originals. */
async function refuseLargeObjects(
  { publisher, subscriber }: Link,
  { skipsLargeObjects }: PauseOptions,
): Promise<void> {
  if (skipsLargeObjects) return;
  for (const server of [publisher, subscriber]) {
    if ((await server.value('SELECT EXISTS (SELECT FROM pg_largeobject_metadata)')) !== 't')
      continue;
    throw new MigrationError(
      `${server.name} has large objects, which are not replicated. Add --skip-large-objects, and copy them ` +
        `from ${publisher.name} to ${subscriber.name} with pg_dump at the start of --on-switch.`,
    );
  }
}

async function storedRelations(server: Server): Promise<string> {
  const relations = await listRelations(server, "relkind IN ('r', 'S')");
  return relations.map(({ oid, name }) => `${oid} ${name}`).join();
}
