/** Defines the commands that administer a cluster: membership, upgrades, certificates and recovery. */
import { DOCTOR_FLAGS } from './client-commands.ts';
import { CA_DAYS, CERTIFICATE_DAYS } from './defaults.ts';
import type { CommandDefinition, FlagValues, Flags } from '../../app/flags/definition.ts';
import { command } from '../../app/flags/definition.ts';
import { CLUSTER_FLAGS } from './cluster-flags.ts';

const ONE_NODE = {
  data: { value: 'dir', description: 'Data directory of the node.', isRequired: true },
} as const satisfies Flags;

export const INIT: CommandDefinition = command({
  name: 'init',
  summary: 'Bootstrap a new cluster',
  details:
    'Start all founding members with the same `--join` list, then run this command once, on one of their hosts.',
  examples: ['init --data /var/lib/quorate'],
  flags: ONE_NODE,
  run: async ({ flags }) => (await import('../commands/init.ts')).runInit(flags.data),
});

export const DRAIN: CommandDefinition = command({
  name: 'drain',
  summary: 'Stop a node after its open transactions finish',
  details:
    'The node transfers the leadership of its ranges. The command waits until the node has exited. It runs on the ' +
    "node's host, and the command line must name the node: `PGHOST` and `PGPORT` alone are not enough.",
  examples: ['drain --data /var/lib/quorate', 'drain --url 127.0.0.1:7433'],
  flags: CLUSTER_FLAGS,
  run: async ({ flags }) => (await import('../commands/drain.ts')).runDrain(flags),
});

export const REBUILD: CommandDefinition = command({
  name: 'rebuild',
  summary: "Rebuild a stopped node's data from the other nodes",
  details:
    'Use it if the data is damaged or was restored from an older copy. The command moves the data to a backup ' +
    'directory, and the node is rebuilt at its next start.',
  examples: ['rebuild --data /var/lib/quorate'],
  flags: ONE_NODE,
  run: async ({ flags }) => (await import('../commands/rebuild.ts')).runRebuild(flags.data),
});

export const ACCEPT_LOSS: CommandDefinition = command({
  name: 'accept-loss',
  summary: 'Tell a waiting node that the missing members are lost',
  details:
    'The node continues with the remaining data. Anything that only the missing members stored is lost.',
  examples: ['accept-loss --data /var/lib/quorate'],
  flags: ONE_NODE,
  run: async ({ flags }) => (await import('../commands/accept-loss.ts')).runAcceptLoss(flags.data),
});

const RECOVER_FLAGS = {
  data: {
    value: 'dir',
    description: 'Data directory of a surviving node on this host, or of a supervisor.',
    isRepeatable: true,
    isRequired: true,
  },
  confirm: { value: 'token', description: 'Perform the recovery. The dry run prints the token.' },
  plan: {
    value: 'file',
    description:
      'File that collects the state of survivors on several hosts. Copy it from each host to the next.',
  },
} as const satisfies Flags;

export type RecoverFlags = FlagValues<typeof RECOVER_FLAGS>;

export const RECOVER: CommandDefinition = command({
  name: 'recover',
  summary: 'Recover a cluster that has permanently lost its majority',
  details:
    'Stop all surviving nodes first. Without `--confirm`, this is a dry run that reports what may be lost and prints ' +
    'a token.',
  examples: [
    'recover --data /var/lib/quorate',
    'recover --data /var/lib/quorate --confirm 3f2a9c81d07e',
  ],
  flags: RECOVER_FLAGS,
  run: async ({ flags }) => (await import('../commands/recover.ts')).runRecover(flags),
});

const NODE_FLAGS = {
  cancel: { description: 'With `decommission` or `replace`: cancel the removal of the node.' },
  ...CLUSTER_FLAGS,
} as const satisfies Flags;

export type NodeFlags = FlagValues<typeof NODE_FLAGS>;
export type NodeAction = 'list' | 'add' | 'decommission' | 'replace';

function nodeCommand(name: NodeAction, text: SubcommandText): CommandDefinition {
  return command<typeof NODE_FLAGS>({
    name,
    ...text,
    run: async ({ flags, operands: [id] }) =>
      (await import('../commands/node-command.ts')).runNodeCommand(name, id, flags),
  });
}

type SubcommandText = Pick<CommandDefinition, 'summary' | 'details' | 'operands' | 'examples'>;

const NODE_ID = { '<id>': 'The id of the node, from `quorate node list`.' };

export const NODE: CommandDefinition = {
  name: 'node',
  summary: 'List, add, decommission or replace nodes',
  examples: ['node list', 'node decommission 3 --data /var/lib/quorate'],
  flags: NODE_FLAGS,
  subcommands: [
    nodeCommand('list', {
      summary: 'List the nodes',
      details: "Shows each node's address and state, and how many ranges it stores and leads.",
      examples: ['node list'],
    }),
    nodeCommand('add', {
      summary: 'Add a node to a demo or a supervisor on this host',
      details:
        'Works with `quorate demo` and `quorate start --nodes-per-host`. Elsewhere, use `quorate start --join`.',
      examples: ['node add --data ./quorate-data'],
    }),
    nodeCommand('decommission', {
      summary: "Move a node's replicas away and remove it permanently",
      details: 'The cluster continues the work if the command is interrupted.',
      operands: NODE_ID,
      examples: ['node decommission 4', 'node decommission 4 --cancel'],
    }),
    nodeCommand('replace', {
      summary: 'Decommission a node that a new node will replace',
      details:
        'If `--data` names a running demo or supervisor, the command also adds the new node.',
      operands: NODE_ID,
      examples: ['node replace 2'],
    }),
  ],
};

export const UPGRADE: CommandDefinition = {
  name: 'upgrade',
  summary: 'Show or finalize an upgrade of the cluster',
  examples: ['upgrade status', 'upgrade finalize --data /var/lib/quorate'],
  subcommands: [
    command({
      name: 'status',
      summary: "Show each node's version, and whether it can return to the previous one",
      details: 'It asks the same nodes as `quorate status`.',
      examples: ['upgrade status --url postgres://watcher@db1 --ca ca.crt'],
      flags: DOCTOR_FLAGS,
      run: async ({ flags }) => (await import('../commands/upgrade.ts')).runUpgradeStatus(flags),
    }),
    command({
      name: 'finalize',
      summary: 'End the upgrade, and enable the features of the new version',
      details:
        'Afterwards no node can return to the previous version. The command needs a superuser, and fails unless ' +
        'every member is up and runs the new version. It is safe to repeat.',
      examples: ['upgrade finalize --data /var/lib/quorate'],
      flags: CLUSTER_FLAGS,
      run: async ({ flags }) => (await import('../commands/upgrade.ts')).runUpgradeFinalize(flags),
    }),
  ],
};

const CERT_FLAGS = {
  certs: {
    value: 'dir',
    description: 'Directory to write to. `quorate start --certs` reads it.',
    isRequired: true,
  },
  ca: {
    value: 'dir',
    description: "With `node` or `client`: directory of the CA's certificate and key.",
    shownDefault: 'the --certs directory',
  },
  days: {
    value: 'n',
    description: 'Validity in days.',
    range: [1, 36_500],
    shownDefault: `${CA_DAYS} for a CA, otherwise ${CERTIFICATE_DAYS}`,
  },
  overwrite: { description: 'Replace existing files.' },
} as const satisfies Flags;

export type CertFlags = FlagValues<typeof CERT_FLAGS>;
export type CertKind = 'ca' | 'node' | 'client';

function certCommand(name: CertKind, text: SubcommandText): CommandDefinition {
  return command<typeof CERT_FLAGS>({
    name,
    ...text,
    run: async ({ flags, operands: [subject = ''] }) =>
      (await import('../commands/cert.ts')).runCert(name, subject, flags),
  });
}

export const CERT: CommandDefinition = {
  name: 'cert',
  summary: 'Create TLS certificates for nodes and clients',
  examples: ['cert ca --certs ./ca', 'cert node db1,10.0.0.1 --ca ./ca --certs ./db1'],
  flags: CERT_FLAGS,
  subcommands: [
    certCommand('ca', {
      summary: 'Create a certificate authority (CA)',
      details: 'The CA signs the certificates of nodes and clients.',
      examples: ['cert ca --certs ./ca'],
    }),
    certCommand('node', {
      summary: 'Issue a certificate for a node',
      operands: { '<hosts>': "The node's host names and IP addresses, separated by commas." },
      examples: ['cert node db1,10.0.0.1 --ca ./ca --certs ./db1'],
    }),
    certCommand('client', {
      summary: 'Issue a certificate for a SQL client',
      operands: { '<role>': 'The role that the client logs in as.' },
      examples: ['cert client alice --ca ./ca --certs ./alice'],
    }),
  ],
};
