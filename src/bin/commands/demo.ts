/** `quorate demo`: a whole cluster of real node processes on this machine, with defaults for everything. */
import path from 'node:path';
import { readHostSettings } from '../../app/host/directory/host-file.ts';
import { DEFAULT_SETTINGS } from '../../app/node/config.ts';
import { formatMembers } from '../../app/node/members.ts';
import {
  MEMBERS_CHANGED,
  currentMembershipIn,
  knownNodes,
} from '../../app/host/directory/host-nodes.ts';
import { SETTING_FLAGS, argumentsOf, settingsOf } from '../cli/setting-flags.ts';
import { checkBackupSettings } from '../../app/host/stores/check-settings.ts';
import { withEtcdPorts } from '../../app/host/supervisor/etcd-ports.ts';
import type { HostOptions } from '../../app/host/supervisor/host-options.ts';
import { intOf, sharedPortOf } from '../../app/host/supervisor/host-options.ts';
import { runHost } from '../../app/host/supervisor/supervisor.ts';
import { ServiceNotifier } from '../../app/host/process/service-notifier.ts';
import { RESTART_AFTER_MAX_S } from '../cli/defaults.ts';
import { delayArguments, delaysOf } from '../../app/flags/delay-flags.ts';
import type { DemoFlags } from '../cli/server-commands.ts';

export async function runDemo(flags: DemoFlags): Promise<number> {
  const service = ServiceNotifier.ofProcess();
  const options = hostOptionsOf(flags);
  await checkBackupSettings(settingsOf(flags), knownNodes(options.dataDir)[0]?.settings);
  return runHost(options, service);
}

function hostOptionsOf(values: DemoFlags): HostOptions {
  const count = values.nodes;
  const sqlPort = intOf('sql-port', values['sql-port'], 1, 65535 - count);
  const httpPort = intOf('http-port', values['http-port'], 1, 65535 - count);
  // By default the peer ports are offset from the SQL ports, so that `--sql-port` moves both.
  const peerPort = intOf(
    'peer-port',
    values['peer-port'] ?? String(sqlPort + 100),
    1,
    65535 - count,
  );
  const nodes = Array.from({ length: count }, (_, i) => ({
    id: i + 1,
    host: values.host,
    sqlPort: sqlPort + i,
    httpPort: httpPort + i,
    peerPort: peerPort + i,
  }));
  // A user who changed the HTTP port may be running a second demo, so the console then takes any free port.
  const usualPort = httpPort === 7480 ? '7479' : '0';
  const consolePort = intOf('console-port', values['console-port'] ?? usualPort, 0, 65535);
  const dataDir = path.resolve(values.data);
  const today = currentMembershipIn(dataDir);
  const founders = today === undefined ? nodes : today.founders;
  return {
    dataDir,
    sharedPort: sharedPortOf(values['shared-port'], readHostSettings(dataDir)),
    listening: { host: values.host, settings: DEFAULT_SETTINGS },
    restartAfterMs: intOf('restart-after', values['restart-after'], 0, RESTART_AFTER_MAX_S) * 1000,
    nodes: withEtcdPorts(today?.nodes ?? nodes, values['etcd-port'], dataDir),
    members: formatMembers(founders),
    clusterId: undefined,
    // Parsing the settings here reports invalid ones on the terminal instead of in the nodes' logs.
    memoryBytes: settingsOf(values).memoryBytes,
    passOn: [...argumentsOf(SETTING_FLAGS, values), ...delayArguments(delaysOf(values))],
    isGivingUp: true,
    console: { host: values.host, port: consolePort },
    notes: today === undefined ? [] : [MEMBERS_CHANGED],
  };
}
