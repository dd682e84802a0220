/** Reads the state of all nodes through one SQL connection. The node that it reaches asks the others. */
import type { CatalogProblem } from '../../../../sql/monitoring/catalog-check.ts';
import { diagnose } from '../../../app/admin/diagnose.ts';
import type { Finding } from '../../../app/admin/findings.ts';
import type { NodeStatus } from '../../../app/admin/status.ts';
import { NO_RESPONSE } from '../../../app/admin/status.ts';
import type { Address } from '../../../app/client/connection-parameters.ts';
import type { QueryResult, WireClient } from '../../../app/client/wire-client.ts';
import { ConfigError } from '../../../app/node/config.ts';
import { must } from '../../../../base/assert.ts';
import { QuorateError } from '../../../../base/errors.ts';
import { addressOrigin } from '../connect/cluster-name.ts';
import { ConnectError, codeOf, formatAddress } from '../connect/connect-error.ts';
import type { Connector } from '../connect/connector.ts';
import { describeError } from '../../../app/terminal/error-report.ts';
import type { StatusSource, Survey } from './survey.ts';

export interface NodeRow {
  readonly nodeId: number;
  readonly isUp: boolean;
  /** True for the node that the client is connected to. */
  readonly isCurrent: boolean;
  readonly status: NodeStatus | undefined;
}

const STATUS_MS = 10_000;
const CATALOG_CHECK_MS = 60_000;
/** A node rejects a login with these SQLSTATEs if it has no majority from which to read the roles. */
const NO_MAJORITY_CODES = ['53100', '57P03', '58000'];

export class SqlSource implements StatusSource {
  readonly #connector: Connector;
  #client: WireClient | undefined;

  constructor(connector: Connector) {
    this.#connector = connector;
  }

  async survey(): Promise<Survey> {
    try {
      this.#client ??= await this.#connector.connect();
    } catch (error) {
      const findings =
        error instanceof ConnectError ? noMajorityFindings(error, this.#connector) : [];
      if (findings.length === 0) throw error;
      return { nodes: [], findings };
    }
    let survey = surveyOf(await nodeRows(this.#client, this.#connector));
    // The node may be cut off from a majority that another address leads to.
    const first = formatAddress(this.#client.options);
    for (const address of this.#connector.addresses) {
      if (!isUnavailable(survey)) break;
      if (formatAddress(address) !== first) survey = (await this.#surveyAt(address)) ?? survey;
    }
    return survey;
  }

  /** Switches to this address if the cluster is available there. */
  async #surveyAt(address: Address): Promise<Survey | undefined> {
    let client: WireClient | undefined;
    try {
      client = await this.#connector.connect([address]);
      const survey = surveyOf(await nodeRows(client, this.#connector));
      if (isUnavailable(survey)) return undefined;
      [this.#client, client] = [client, this.#client];
      return survey;
    } catch (error) {
      if (error instanceof QuorateError) return undefined;
      throw error;
    } finally {
      client?.close();
    }
  }

  async checkCatalogs(): Promise<readonly CatalogProblem[]> {
    const text = 'SELECT datname, problem FROM pg_catalog.quorate_check_catalog()';
    const { rows } = await queryWithin(must(this.#client), text, CATALOG_CHECK_MS);
    return rows.map(([datname, problem]) => ({ datname: datname ?? '', problem: problem ?? '' }));
  }

  sql(): Promise<WireClient | undefined> {
    return Promise.resolve(this.#client);
  }

  close(): void {
    this.#client?.close();
  }
}

/** Closes the connection if the answer takes too long, which also works if the node has stalled. */
export async function queryWithin(
  client: WireClient,
  text: string,
  ms: number,
): Promise<QueryResult> {
  const timer = setTimeout(() => client.destroy(new Error(`no answer within ${ms / 1000} s`)), ms);
  try {
    return must((await client.query(text))[0]);
  } finally {
    clearTimeout(timer);
  }
}

export async function nodeRows(client: WireClient, connector: Connector): Promise<NodeRow[]> {
  try {
    const { rows } = await queryWithin(client, 'SHOW CLUSTER STATUS', STATUS_MS);
    return rows.map(([id, isUp, isCurrent, json]) => ({
      nodeId: Number(id),
      isUp: isUp === 't',
      isCurrent: isCurrent === 't',
      status: typeof json === 'string' ? (JSON.parse(json) as NodeStatus) : undefined,
    }));
  } catch (error) {
    const reason =
      codeOf(error) === '42601'
        ? 'the server is not Quorate, or runs a release that reports its status only over HTTP. Use --data or --http.'
        : describeError(error);
    throw new ConfigError(
      `cannot get the status from ${describeAddress(client.options, connector)}: ${reason}`,
    );
  }
}

function describeAddress(address: Address, { name }: Connector): string {
  return `${formatAddress(address)} (from ${addressOrigin(name) ?? 'the defaults'})`;
}

function surveyOf(rows: readonly NodeRow[]): Survey {
  const own = rows.find(({ isCurrent }) => isCurrent)?.status;
  const nodes = rows.map(({ nodeId, status }) => {
    const host = status?.host ?? own?.peers.find((peer) => peer.nodeId === nodeId)?.host;
    const address = `node ${nodeId} at ${host ?? 'an unknown host'}`;
    return { address, nodeId, ...(status === undefined ? { problem: NO_RESPONSE } : { status }) };
  });
  return { nodes, findings: [] };
}

function isUnavailable({ nodes }: Survey): boolean {
  return diagnose(nodes).verdict === 'unavailable';
}

function noMajorityFindings({ failures }: ConnectError, connector: Connector): readonly Finding[] {
  if (!failures.some(({ error }) => NO_MAJORITY_CODES.includes(codeOf(error)))) return [];
  return failures.map(({ options, error }): Finding => {
    const address = describeAddress(options, connector);
    if (!NO_MAJORITY_CODES.includes(codeOf(error))) {
      return {
        id: 'node-down',
        severity: 'critical',
        text: `${address} ${NO_RESPONSE}: start the node, or check the address and the network`,
      };
    }
    const text =
      `${address} is running, but cannot check logins (${error.message}): unless it has just started, it cannot ` +
      'reach a majority of the nodes. Start or reconnect them, and run "quorate status --data DIR" on its host for details';
    return { id: 'no-quorum', severity: 'critical', text };
  });
}
