/** Runs the even half of the golden SQL scripts on a cluster in which every table is split into several ranges. */
import { clusterHost } from '../support/cluster-host.ts';
import { scriptsOfShard, describeSqlScripts } from '../support/script-shards.ts';

describeSqlScripts('sql scripts over many ranges', scriptsOfShard('even'), (file) =>
  clusterHost({ file, at: 'other', isSplit: true }),
);
