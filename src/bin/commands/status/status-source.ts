/**
 * Chooses how `quorate status` and `quorate doctor` reach the nodes. With `--http` or a data directory they use HTTP,
 * which also answers while a node cannot serve SQL. With a SQL address they use only that connection, so the password
 * goes nowhere else.
 */
import { ConfigError } from '../../../app/node/config.ts';
import type { StatusFlags } from '../../cli/client-commands.ts';
import { nameCluster } from '../connect/cluster-name.ts';
import { Connector } from '../connect/connector.ts';
import { HttpSource, addressesInDirectory, addressesInFlag } from './http-source.ts';
import { SqlSource } from './sql-source.ts';
import type { StatusSource } from './survey.ts';

export function statusSourceOf(flags: StatusFlags): StatusSource {
  const { http, ca, user, username = user } = flags;
  if (http !== undefined) {
    if ((flags.url ?? flags.host ?? flags.port) !== undefined) {
      throw new ConfigError('name the cluster with either --http or a SQL address, not both');
    }
    return new HttpSource(addressesInFlag(http, { user: username, ca }), undefined);
  }
  const name = nameCluster({ ...flags, username }, { prefersDemo: true, ca });
  const connector = new Connector(name, !flags['no-password']);
  // A role that the command line names must get exactly its own privileges, so it logs in over SQL.
  const namesRole = username !== undefined || ca !== undefined || flags.url !== undefined;
  if (name.dir === undefined || namesRole) return new SqlSource(connector);
  // A password that was meant for another server is not tried, unless the environment also names a role.
  const { password: _password, ...withoutPassword } = name.parameters;
  const parameters = name.parameters.user === undefined ? withoutPassword : name.parameters;
  return new HttpSource(
    addressesInDirectory(name.dir),
    new Connector({ ...name, parameters }, false),
  );
}
