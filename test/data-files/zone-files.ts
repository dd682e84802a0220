/** Generates the data files about time zones. They have what Intl does not provide: spellings and abbreviations. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { POSTGRESQL_LICENSE, wordLists } from './data-file.ts';
import type { DataFile } from './data-file.ts';

/** Returns the abbreviations that a zone has used since 1970, in the notation of zone-names.json. */
function abbreviationsOf(zone: string): string {
  const dump = execFileSync('zdump', ['-i', '-c', '1970,2038', zone], { encoding: 'utf8' });
  const latest = new Map<number, string>();
  const changes: [string, string][] = [];
  for (const line of dump.trim().split('\n').slice(1)) {
    // A line has the local date and time of a transition, the new offset, and the abbreviation unless it is numeric.
    const [date = '', time = '', offset = '', written = ''] = line.split('\t');
    const [hours = 0, minutes = 0, seconds = 0] = (offset.match(/\d\d/g) ?? []).map(Number);
    const east = (offset.startsWith('-') ? -1 : 1) * (hours * 3600 + minutes * 60 + seconds) + 0;
    const text = offset === '-00' ? offset : written || '-';
    if (latest.get(east) === text) continue;
    const unix = Date.parse(`${date}T${`${time}:00:00`.slice(0, 8)}Z`) / 1000 - east;
    changes.push([`${east}s`, `${text}:${east / 60}${latest.has(east) ? `@${unix}` : ''}`]);
    latest.set(east, text);
  }
  const lists = Object.values(wordLists(changes)).filter((list) => !/^-:\S+$/.test(list));
  return lists.join(' ');
}

export const ZONE_FILES: readonly DataFile[] = [
  {
    name: 'zone-names.json',
    about:
      'All zone names, grouped by the abbreviations that they have used since 1970. `CET:60` names the offset of 60 ' +
      'minutes east. `@` gives the Unix time from which the offset has had that abbreviation. `-` means a numeric ' +
      'abbreviation, which is also the default for offsets that are not listed.',
    source: "The system's IANA time zone database, read with zdump",
    license: 'Public domain',
    generate() {
      const text = readFileSync('/usr/share/zoneinfo/tzdata.zi', 'utf8');
      const names = Array.from(text.matchAll(/^(?:Z|L \S+) (\S+)/gm), ([, name = '']) => name);
      // Intl rejects the placeholder zone `Factory`.
      const zones = names.filter((name) => name !== 'Factory').sort();
      return {
        version: /^# version (\S+)/.exec(text)?.[1],
        zones: wordLists(zones.map((zone) => [abbreviationsOf(zone), zone])),
      };
    },
  },
  {
    name: 'zone-abbreviations.json',
    about:
      'The abbreviations that date and time input accepts. `meanings` groups them by their offset in minutes east, ' +
      'or by the zone that defines their offset at a given time. `summer` lists those of daylight saving time.',
    source: 'timezonesets/Default of PostgreSQL 15',
    license: POSTGRESQL_LICENSE,
    generate({ sharedFile }) {
      const lines = [...sharedFile('timezonesets/Default').matchAll(/^([A-Z]+)\s+(\S+)( +D\b)?/gm)];
      const meaningOf = (text: string): string =>
        text.includes('/') ? text : `${Number(text) / 60}`;
      return {
        meanings: wordLists(lines.map(([, name = '', text = '']) => [meaningOf(text), name])),
        summer: lines
          .flatMap(([, name, , summer]) => (summer === undefined ? [] : [name]))
          .join(' '),
      };
    },
  },
];
