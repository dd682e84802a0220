/**
 * Runs SQL statements about cluster membership on whichever node responds. Failover is needed because a node exits when
 * it is decommissioned.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { QueryResult, WireClient } from '../../app/client/wire-client.ts';
import { ConfigError } from '../../app/node/config.ts';
import { must } from '../../../base/assert.ts';
import { QuorateError } from '../../../base/errors.ts';
import type { NodeAddress } from './connect/cluster-name.ts';
import { ConnectError, codeOf, isAboutLogin } from './connect/connect-error.ts';
import type { Connector } from './connect/connector.ts';
import { describeError } from '../../app/terminal/error-report.ts';

interface MemberStatus {
  readonly replicas: number;
  /**
   * For a dead node, `isLeaving` and `isStaying` are both false: its state does not show whether it is being
   * decommissioned.
   */
  readonly isLeaving: boolean;
  readonly isStaying: boolean;
}

/** SQLSTATEs of transient errors, after which a retry or another node may succeed. */
const TRANSIENT_CODES: readonly unknown[] = ['40001', '40003', '57P01', '57P03', '58000'];
const ATTEMPTS_MAX = 10;
const ATTEMPT_MS = 300;
const STALL_REASONS_MAX = 5;

/** The failure of a statement, described for the terminal. */
export class StatementError extends ConfigError {
  readonly sqlState: string;

  constructor(error: unknown) {
    super(describeError(error));
    this.sqlState = codeOf(error);
  }
}

export class MemberSql {
  readonly #connector: Connector;
  readonly #leaving: number | undefined;
  #client: WireClient | undefined;

  /** The node `leaving` is tried last. */
  constructor(connector: Connector, leaving?: number) {
    this.#connector = connector;
    this.#leaving = leaving;
  }

  /** Runs a statement with retries and failover, so it may execute more than once. Throws `QuorateError` on failure. */
  async queryWithRetries(text: string): Promise<QueryResult> {
    for (let attempt = 0; ; attempt++) {
      const addresses = this.#addressesFor(attempt);
      try {
        this.#client ??= await this.#connector.connect(addresses);
        return must((await this.#client.query(text))[0]);
      } catch (error) {
        this.close();
        if (!isTransient(error) || attempt === ATTEMPTS_MAX) {
          throw error instanceof QuorateError ? error : new StatementError(error);
        }
      }
      await sleep(ATTEMPT_MS);
    }
  }

  /** Each attempt begins at another node, because one that accepts the connection may still be cut off. */
  #addressesFor(attempt: number): readonly NodeAddress[] {
    const isLast = ({ nodeId }: NodeAddress): number => Number(nodeId === this.#leaving);
    const addresses = this.#connector.addresses.toSorted((a, b) => isLast(a) - isLast(b));
    const first = attempt % addresses.length;
    return [...addresses.slice(first), ...addresses.slice(0, first)];
  }

  /** Returns the node's row of `SHOW NODES`, or undefined if it is not a member. */
  async node(id: number): Promise<MemberStatus | undefined> {
    const { columns, rows } = await this.queryWithRetries('SHOW NODES');
    const row = rows.find(([first]) => first === String(id));
    if (row === undefined) return undefined;
    const state = row[columns.indexOf('state')];
    const replicas = Number(row[columns.indexOf('replicas')]);
    return { replicas, isLeaving: state === 'leaving', isStaying: state === 'active' };
  }

  /** Returns the distinct reasons that `SHOW RANGES` gives for ranges that make no progress. */
  async stallReasons(): Promise<readonly string[]> {
    try {
      const { columns, rows } = await this.queryWithRetries('SHOW RANGES');
      const reasons = new Map<string, string>();
      for (const row of rows) {
        const why = row[columns.indexOf('why')];
        if (typeof why !== 'string' || reasons.has(why)) continue;
        const [id, start, end] = row;
        reasons.set(why, id === null ? `keys [${start}, ${end}): ${why}` : `range ${id}: ${why}`);
      }
      return [...reasons.values()].slice(0, STALL_REASONS_MAX);
    } catch (error) {
      if (error instanceof QuorateError) return [error.message];
      throw error;
    }
  }

  close(): void {
    this.#client?.destroy();
    this.#client = undefined;
  }
}

function isTransient(error: unknown): boolean {
  if (error instanceof ConnectError)
    return !error.failures.some((each) => isAboutLogin(each.error));
  const { severity, code } = error as { severity?: string; code?: string };
  return severity === undefined ? !(error instanceof QuorateError) : TRANSIENT_CODES.includes(code);
}
