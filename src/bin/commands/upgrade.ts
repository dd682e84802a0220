/** `quorate upgrade status | finalize`: shows where an upgrade stands, and ends it. */
import type { NodeStatus } from '../../app/admin/status.ts';
import { upgradeProgressOf } from '../../app/admin/upgrade-progress.ts';
import { ConfigError } from '../../app/node/config.ts';
import type { StatusFlags } from '../cli/client-commands.ts';
import type { CLUSTER_FLAGS } from '../cli/cluster-flags.ts';
import type { FlagValues } from '../../app/flags/definition.ts';
import { Connector } from './connect/connector.ts';
import { MemberSql, StatementError } from './member-sql.ts';
import { printJson, printLines, withStatusSource } from './status/verdict.ts';

const SYNTAX_ERROR = '42601';
const OLDER_NODE =
  'cannot finalize the upgrade: the connected node runs an older version; upgrade every node first';

export function runUpgradeStatus(flags: StatusFlags): Promise<number> {
  return withStatusSource(flags, async (source) => {
    const progress = upgradeProgressOf((await source.survey()).nodes);
    if (progress === undefined)
      throw new ConfigError('no node has reported its version: run "quorate doctor"');
    if (flags.json) printJson(progress);
    else printLines([progress.summary, ...progress.nodes.map(({ summary }) => summary)]);
    return 0;
  });
}

export async function runUpgradeFinalize(flags: FlagValues<typeof CLUSTER_FLAGS>): Promise<number> {
  const sql = new MemberSql(Connector.of(flags, { prefersDemo: true }));
  try {
    await sql.queryWithRetries('ALTER CLUSTER FINALIZE UPGRADE');
    // A node of the previous release reports success, because the upgrade to its own version is finalized.
    if (await isUpgradeOpen(sql)) throw new ConfigError(OLDER_NODE);
  } catch (error) {
    if (!(error instanceof StatementError) || error.sqlState !== SYNTAX_ERROR) throw error;
    throw new ConfigError(OLDER_NODE);
  } finally {
    sql.close();
  }
  printLines(['quorate: the upgrade is finalized']);
  return 0;
}

async function isUpgradeOpen(sql: MemberSql): Promise<boolean> {
  const { columns, rows } = await sql.queryWithRetries('SHOW CLUSTER STATUS');
  const nodes = rows.map((row) => {
    const json = row[columns.indexOf('status')];
    return typeof json === 'string' ? { status: JSON.parse(json) as NodeStatus } : {};
  });
  const progress = upgradeProgressOf(nodes);
  return progress !== undefined && progress.phase !== 'finalized';
}
