/** Defines the commands that run nodes. */
import { MEMBERS_MAX, NODES_PER_HOST_MAX } from '../../app/node/config.ts';
import { ACCESS_FLAGS } from './access-flags.ts';
import { DELAY_FLAGS } from '../../app/flags/delay-flags.ts';
import { SETTING_FLAGS } from './setting-flags.ts';
import type { CommandDefinition, FlagValues, Flags } from '../../app/flags/definition.ts';
import { command } from '../../app/flags/definition.ts';
import { DEMO_DIR, RESTART_AFTER_MAX_S, RESTART_AFTER_S } from './defaults.ts';

const RESTART_AFTER = `Restart a node this long after its process exits, at most ${RESTART_AFTER_MAX_S}. With 0, it stays down.`;

const SHARED_PORT =
  'One SQL port for all nodes of this host. Each connection is handed to the ready node with the fewest connections.';

const DEMO_FLAGS = {
  data: {
    value: 'dir',
    description: 'Directory for the data and logs of all nodes.',
    default: DEMO_DIR,
  },
  nodes: { value: 'n', description: 'Number of nodes.', range: [1, MEMBERS_MAX], default: 3 },
  host: { value: 'host', description: 'Address that the nodes listen on.', default: '127.0.0.1' },
  'sql-port': {
    value: 'port',
    description: 'SQL port of the first node. The other nodes use the ports that follow.',
    default: '7432',
  },
  'shared-port': { value: 'port|off', description: SHARED_PORT, shownDefault: 'off' },
  'http-port': { value: 'port', description: 'HTTP port of the first node.', default: '7480' },
  'etcd-port': {
    value: 'port|off',
    description: "Port of the first node for clients of etcd's API.",
    shownDefault: 'off',
  },
  'peer-port': {
    value: 'port',
    description: 'Port of the first node for traffic between nodes.',
    shownDefault: 'the SQL port + 100',
  },
  'console-port': {
    value: 'port',
    description: 'Port of the web console, which can inject faults. 0 selects a free port.',
    shownDefault: '7479, or a free port if --http-port is changed',
  },
  'restart-after': {
    value: 'seconds',
    description: RESTART_AFTER,
    default: RESTART_AFTER_S,
  },
  ...DELAY_FLAGS,
  ...SETTING_FLAGS,
} as const satisfies Flags;

export type DemoFlags = FlagValues<typeof DEMO_FLAGS>;

export const DEMO: CommandDefinition = command({
  name: 'demo',
  summary: 'Run a local cluster with a web console',
  details: 'Each node is a separate process. Ctrl-C stops all nodes and keeps their data.',
  examples: ['demo', 'demo --nodes 5 --data ./five --memory 512MiB'],
  flags: DEMO_FLAGS,
  run: async ({ flags }) => (await import('../commands/demo.ts')).runDemo(flags),
});

export const START_FLAGS = {
  data: { value: 'dir', description: 'Data directory.', default: './quorate-node' },
  join: {
    value: 'host:port,...',
    description:
      'Peer addresses, used at the first start. For a new cluster, list all founding members including this node, ' +
      'then run `quorate init` once. To join a running cluster, list some of its members.',
  },
  host: {
    value: 'host',
    description: 'Address at which other nodes and clients reach this node.',
    shownDefault: 'its address in the member list, or 127.0.0.1 with --nodes-per-host',
  },
  'sql-port': { value: 'port', description: 'Port for SQL clients.', shownDefault: '7432' },
  'http-port': {
    value: 'port',
    description: 'Port for the web console, health checks and metrics.',
    shownDefault: '7480',
  },
  'etcd-port': {
    value: 'port|off',
    description:
      "Port for clients of etcd's API, on the same addresses as the SQL port. etcd itself uses 2379.",
    shownDefault: 'off',
  },
  'peer-port': {
    value: 'port',
    description: 'Port for traffic between nodes.',
    shownDefault: 'its port in the member list, or 7532; with --nodes-per-host, the SQL port + 100',
  },
  'init-nodes': {
    value: 'id=host:port,...',
    description:
      'Ids and peer addresses of all founding members. Use it with `--id` and `--cluster-id` to bootstrap a cluster ' +
      'without `quorate init`.',
  },
  id: {
    value: 'n',
    description: "This node's id in `--init-nodes`, or its position in the `--join` list.",
  },
  'cluster-id': {
    value: 'name',
    description: 'Name of a cluster that is bootstrapped with `--init-nodes`.',
    shownDefault: 'quorate, or a generated name if one supervisor runs all members',
  },
  'nodes-per-host': {
    value: 'n|auto',
    description:
      'Run this many nodes under a supervisor, one process each. The port flags give the first of consecutive ports. ' +
      'The nodes form a whole cluster, unless `--init-nodes` lists members on several hosts (those on `--host` run ' +
      'here) or `--join` adds them to a running cluster. ' +
      `At most ${NODES_PER_HOST_MAX}. With \`auto\`, the first start chooses the number from the cores and the memory.`,
  },
  'shared-port': {
    value: 'port|off',
    description: `${SHARED_PORT} Requires \`--nodes-per-host\`, and is saved in \`host.json\`.`,
    shownDefault: 'off; with --nodes-per-host auto, the SQL port - 1',
  },
  'restart-after': {
    value: 'seconds',
    description: `${RESTART_AFTER} Requires \`--nodes-per-host\`.`,
    shownDefault: RESTART_AFTER_S,
  },
  ...DELAY_FLAGS,
  ...ACCESS_FLAGS,
  ...SETTING_FLAGS,
} as const satisfies Flags;

export type StartFlags = FlagValues<typeof START_FLAGS>;

export const START: CommandDefinition = command({
  name: 'start',
  summary: 'Run one node, or all nodes of this host',
  details:
    'Addresses and settings are saved in `node.json` in the data directory. An omitted flag keeps its saved value, so ' +
    'a restart needs only `--data`. A supervisor also needs `--nodes-per-host` again. `--restart-after`, `--rtt` and ' +
    '`--sync-delay` are not saved.',
  examples: [
    'start --data /var/lib/quorate --certs /etc/quorate --join db1:7532,db2:7532,db3:7532',
    'start --data /var/lib/quorate',
    'start --data ./cluster --nodes-per-host 3',
    'start --data /var/lib/quorate --nodes-per-host auto --shared-port 5432',
  ],
  flags: START_FLAGS,
  run: async ({ flags }) => (await import('../commands/start.ts')).runStart(flags),
});
