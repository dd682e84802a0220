/** Runs the even half of the short golden SQL scripts on a key-value store that responds synchronously. */
import { localHost } from '../../support/script-host.ts';
import { describeSqlScripts, shortScriptsOfShard } from '../../support/script-shards.ts';

describeSqlScripts('sql scripts', shortScriptsOfShard('even'), () => localHost({ isAsync: false }, 'always'));
