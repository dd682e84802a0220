/** Half of the SQL scripts, over a key-value store whose answers have to be waited for, and come in tiny batches. */
import { localHost } from '../../support/script-host.ts';
import { describeSqlScripts, scriptsOfShard } from '../../support/script-shards.ts';

describeSqlScripts('sql scripts that wait', scriptsOfShard('odd'), () => localHost({ isAsync: true, batchRows: 2 }));
