/** Translates the locale names of other systems, which occur in dumps and setup scripts. */
import { isLibcLocale, systemCollations } from '../../catalog/types/collations.ts';

/** Windows writes `Language_Country.codepage`. The language may have a qualifier, as in `Chinese (Traditional)`. */
const WINDOWS_NAME = /^([A-Z][a-z]{2,})[^_.]*(?:_([^.]+))?(?:\..*)?$/;
/** A language code with an optional country, such as `en`, `en_us.utf8` or `en-US-x-icu`. */
const CODES = /^([a-z]{2,3})(?:[_-]([a-z]{2}))?(?:-x-icu|[.@].*)?$/i;

/** Returns the name of the equivalent libc locale, or undefined if there is none. */
export function libcNameOf(name: string): string | undefined {
  if (/^(utf-?8|ucs_basic)$/i.test(name)) return 'C.UTF-8';
  const tag = CODES.exec(name)?.slice(1).filter(Boolean).join('-');
  const given = tag === undefined ? ofWindowsName(name) : new Intl.Locale(tag);
  const full = given?.maximize();
  const libcName = `${full?.language}_${full?.region}.UTF-8`;
  return isLibcLocale(libcName) ? libcName : undefined;
}

/** If the country is unknown, the locale has only the language. */
function ofWindowsName(name: string): Intl.Locale | undefined {
  const [, language, country] = WINDOWS_NAME.exec(name) ?? [];
  if (language === undefined) return undefined;
  const languages = new Intl.DisplayNames('en', { type: 'language' });
  const countries = new Intl.DisplayNames('en', { type: 'region' });
  const candidates = systemCollations()
    .keys()
    .filter((each) => /^[a-z]{2}_[A-Z]{2}$/.test(each))
    .map((each) => new Intl.Locale(each.replace('_', '-')))
    .filter((each) => languages.of(each.language)?.split(' ')[0] === language)
    .toArray();
  const exact = candidates.find(({ region = '' }) => countries.of(region) === country);
  return exact ?? (candidates[0] && new Intl.Locale(candidates[0].language));
}
