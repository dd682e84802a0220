/** Stops an initial copy from PostgreSQL at a known row, so that a test can kill either side at that point. */
import { expect } from 'vitest';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { Link } from './link.ts';
import type { Servers } from './servers.ts';

/**
 * The tables are copied in this order, so a failure gives `early` and `late` different snapshots. They have no keys, so
 * a row that arrives twice leaves a duplicate instead of an error.
 */
const SCHEMA =
  'CREATE TABLE early (n int); CREATE TABLE held (n int, pad text); CREATE TABLE late (n int)';
const BATCH_ROWS = 32;
const OPEN = 1_000_000_000;
/** The trigger polls a sequence, because its transaction would not see a change to a row. */
const GATE = `CREATE SEQUENCE gate;
  CREATE FUNCTION wait_at_gate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    WHILE nextval('public.gate') < ${OPEN} LOOP PERFORM pg_sleep(0.2); END LOOP;
    RETURN NEW;
  END $$;
  CREATE TRIGGER wait_at_gate BEFORE INSERT ON held FOR EACH ROW WHEN (NEW.n = 0) EXECUTE FUNCTION wait_at_gate();
  ALTER TABLE held ENABLE ALWAYS TRIGGER wait_at_gate`;

export class HeldCopy {
  readonly #link: Link;
  #changeCount = 0;

  /** Subscribes, and waits until the copy of `held` has committed one batch and is held in the second. */
  static async start(servers: Servers): Promise<HeldCopy> {
    const direction = { from: '15', to: 'quorate', format: 'text' } as const;
    const link = await Link.create(servers, 'held', direction, SCHEMA);
    const pad = `repeat('x', ${bulkSizes.copyBatchBytes.usual / BATCH_ROWS})`;
    await link.commit(
      `INSERT INTO held SELECT n, ${pad} FROM generate_series(1, ${BATCH_ROWS}) n`,
      'INSERT INTO held VALUES (0)',
    );
    await link.subscriber.query(GATE);
    await link.createSubscription();
    const copy = new HeldCopy(link);
    await copy.whenHeld();
    return copy;
  }

  private constructor(link: Link) {
    this.#link = link;
  }

  /** Waits until a worker is in the trigger, and then commits a change that its snapshot does not have. */
  async whenHeld(): Promise<void> {
    const { subscriber } = this.#link;
    subscriber.disconnect();
    // A running trigger leaves gaps between the values that this session draws.
    const draw = async () => Number(await subscriber.value("SELECT nextval('gate')"));
    let last = await draw();
    await subscriber.servers.until('the copy to be held', async () => {
      const before = last;
      last = await draw();
      return last > before + 1;
    });
    expect(await subscriber.value('SELECT count(*) FROM held')).toBe(`${BATCH_ROWS}`);
    const n = ++this.#changeCount;
    await this.#link.commit(`INSERT INTO early VALUES (${n}); INSERT INTO late VALUES (${n})`);
  }

  /** Lets the copy continue after its publisher was killed. It must fail, and then complete on a new connection. */
  async finish(): Promise<void> {
    const link = this.#link;
    await link.subscriber.query(`SELECT setval('gate', ${OPEN})`);
    await link.catchUp({ allowsErrors: true });
    await link.compare(['early', '(SELECT n, length(pad) FROM held) held', 'late']);
    const errors = `SELECT sync_error_count > 0 FROM pg_stat_subscription_stats WHERE subname = '${link.name}'`;
    expect(await link.subscriber.value(errors)).toBe('t');
    await link.drop();
  }
}
