/** Daitch-Mokotoff Soundex. Some letters have two sounds, so a name can have several codes. */
import { must } from '../../../base/assert.ts';
import { lazy } from '../../../base/lazy.ts';

const CODE_LENGTH = 6;

/**
 * The coding chart of Randy Daitch and Gary Mokotoff, as PostgreSQL applies it. A sound has its digits at the start of
 * a name, before a vowel, and elsewhere. `|` separates two sounds.
 */
const CHART = {
  '0,,': 'A E I O U',
  '0,1,': 'AI AJ AY EI EJ EY OI OJ OY UE UI UJ UY',
  '0,7,': 'AU',
  '1,,': 'IA IE IO IU Y',
  '1,,|4,4,4': 'J',
  '1,1,': 'EU',
  '2,4,4':
    'SC SCHTCH SCHTSCH SCHTSH SHCH SHTCH SHTSH STCH STRS STRZ STSCH STSH SZCS SZCZ ZDZ ZDZH ZHDZH',
  '2,43,43': 'SCHD SCHT SD SHD SHT ST SZD SZT ZD ZHD',
  '3,3,3': 'D DT T TH',
  '3,3,3|4,4,4': 'Ţ Ț',
  '4,4,4': `CS CSZ CZ CZS DRS DRZ DS DSH DSZ DZ DZH DZS S SCH SH SZ TC TCH TRS TRZ TS TSCH TSH TSZ TTCH TTS TTSCH TTSZ
    TTZ TZ TZS Z ZH ZS ZSCH ZSH`,
  '5,5,': 'H',
  '5,5,5': 'G K KH Q',
  '5,5,5|4,4,4': 'C CH',
  '5,5,5|45,45,45': 'CK',
  '5,54,54': 'CHS KS X',
  '6,6,6': 'M N',
  '66,66,66': 'MN NM',
  '7,7,7': 'B F FB P PF PH V W',
  '8,8,8': 'L',
  '9,9,9': 'R',
  '94,94,94|4,4,4': 'RS RZ',
  ',,6|,,': 'Ą Ę',
};
/** The letters of Latin-1 that are not a plain letter with an accent. */
const PLAIN: Readonly<Record<string, string>> = { æ: 'e', ð: 'd', ø: 'o', þ: 'd', ß: 's' };

interface Sound {
  readonly digits: readonly string[];
  readonly isVowel: boolean;
}

const chart = lazy(() => {
  const sounds = new Map<string, Sound[]>();
  for (const [codes, spellings] of Object.entries(CHART)) {
    const all = codes
      .split('|')
      .map((each) => ({ digits: each.split(','), isVowel: /^[01]/.test(each) }));
    for (const spelling of spellings.split(/\s+/)) sounds.set(spelling, all);
  }
  const longestFirst = [...sounds.keys()].sort((a, b) => b.length - a.length);
  return { sounds, pattern: new RegExp(longestFirst.join('|'), 'g') };
});

function soundsOf(name: string): Sound[][] {
  const { sounds, pattern } = chart();
  const letters = name
    .replaceAll(/[À-ÿ]/g, (char) => PLAIN[char.toLowerCase()] ?? char.normalize('NFD'))
    .replaceAll(/[^A-ZĄĘŢȚ]/gi, '');
  return Array.from(letters.toUpperCase().matchAll(pattern), ([each]) => must(sounds.get(each)));
}

/** How an incomplete code was reached: the last digits of the preceding sounds, and whether a vowel was to follow. */
interface Branch {
  readonly lastDigits: Set<string>;
  readonly beforeVowel: Set<boolean>;
}

export function daitchMokotoff(name: string): string[] {
  const all = soundsOf(name);
  if (all.length === 0) return [];
  const complete = new Set<string>();
  let branches = new Map<string, Branch>([
    ['', { lastDigits: new Set(['']), beforeVowel: new Set() }],
  ]);
  for (const [i, sounds] of all.entries()) {
    const next = new Map<string, Branch>();
    const extend = (
      code: string,
      lastDigits: ReadonlySet<string>,
      sound: Sound,
      isBeforeVowel: boolean,
    ): void => {
      const digits = must(sound.digits[i === 0 ? 0 : isBeforeVowel ? 1 : 2]);
      // Adjacent sounds with the same digit are coded once.
      const isRepeat = lastDigits.has(digits.charAt(0));
      const endings = isRepeat ? [digits.slice(1)] : [];
      if (!isRepeat || lastDigits.size > 1) endings.push(digits);
      for (const longer of endings.map((ending) => code + ending)) {
        const branch: Branch = next.get(longer) ?? {
          lastDigits: new Set(),
          beforeVowel: new Set(),
        };
        branch.lastDigits.add(digits.slice(-1));
        branch.beforeVowel.add(isBeforeVowel);
        if (longer.length < CODE_LENGTH) next.set(longer, branch);
        else complete.add(longer.slice(0, CODE_LENGTH));
      }
    };
    const following = all[i + 1] ?? [{ isVowel: false }];
    for (const [code, { lastDigits, beforeVowel }] of branches) {
      for (const sound of sounds.filter(({ isVowel }) => i === 0 || beforeVowel.has(isVowel)))
        for (const { isVowel } of following) extend(code, lastDigits, sound, isVowel);
    }
    branches = next;
  }
  return [...complete, ...branches.keys()].map((code) => code.padEnd(CODE_LENGTH, '0'));
}
