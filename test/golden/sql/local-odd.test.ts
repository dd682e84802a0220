/** Half of the SQL scripts, over a key-value store that answers at once. */
import { localHost } from '../../support/script-host.ts';
import { describeSqlScripts, scriptsOfShard } from '../../support/script-shards.ts';

describeSqlScripts('sql scripts', scriptsOfShard('odd'), () => localHost({ isAsync: false }));
