/**
 * Lawrence Philips's Metaphone and Double Metaphone, with PostgreSQL's results. The package `double-metaphone` differs
 * from those for names such as McCarthy and Garcia.
 *
 * A rule is `pattern:code` or `pattern:code,alternative`, and the code `=` is the last letter that the pattern consumes.
 * The first matching rule applies, and a character without one is silent. In a pattern, `_` is a vowel and `#` a space.
 * A rule that begins with `{name}` applies only to the words that match that entry of `ORIGINS`.
 */
import { lazy } from '../../../base/lazy.ts';

const SINGLE = String.raw`
  ^(?:AE|[GKP]N|W[HR]|[AEIOU]):= ^W[AEIOU]:W ^X:S (?<=([^C]))\1:
  (?<!M)B:B C(?=IA):X (?<=S)C(?=[EIY]): C(?=[EIY]):S CH(?=R):K (?<=S)CH:K CH:X [CQ]:K DG(?=[EIY]):J D:T
  (?<![BDH]..|H...)GH:F G(?=H|NED|N(?![A-Z])): G(?=[EIY]):J G:K (?<![CGPST])H(?=[AEIOU]):H (?<!C)K:K P(?=H):F
  [ST](?=I[AO]):X SH|SCH(?=W):X TH:0 V:F [WY](?=[AEIOU]):= X:KS Z:S [FJLMNPRST]:=`;

const DOUBLE = String.raw`
  ^(?=[GKP]N|WR|PS).: ^X:S ^_:A _: BB?:P \xc7:S \xd1:N
  (?<=[^AEIOUY]A)CH(?![IE]):K (?<=[BM]A)CH(?=ER):K ^CA(?=ESAR):S (?<=.)CH(?=AE):K,X
  ^CH(?=ARAC|ARIS|OR(?!E)|YM|EM):K {germanic}CH:K (?<=OR)CH(?=ES|ID):K (?<=AR)CH(?=IT):K CH(?=IA|T|S):K
  (?<=^|[AEOU])CH(?=[BFHLMNRVW#]|$):K ^CH:X {mc}CH:K CH:X,K (?<!WI)CZ:S,X CCI(?=A):X
  (?<=^M)C(?=C[EI]):K (?<=^M)CC|CC(?=HU):K (?<=^A)CC[EHI]|(?<=U)CCE(?=[ES]):KS CC[EHI]:X
  CI(?=[AEO]):S,X C[EIY]:S C#[CGQ]|C[CGKQ]?:K
  DG[EIY]:J DG:TK D[DT]?:T FF?|VV?|PH:F
  ^GH(?=I):J (?<!_)GH:K (?<=[BDH]..?|[BH]...|I)GH: (?<=[CGLRT].U)GH:F GH:K
  {slavic}GN:KN (?<=^_)GN:KN,N GN(?!EY):N,KN GN:KN {western}GL(?=I):KL,L ^G(?=Y|E[BILPRSY]|I[BELN]).:K,J
  {notAnger}(?<![EI])GE(?=R)|(?<![EIOR])GY:K,J {germanic}G[EGIY]:K GE(?=T):K GI(?=ER#|ER$):J
  G[EIY]|(?<=[AO])GG(?=I):J,K GG?|KK?|QQ?:K (?<=^|_)H_:H
  {san}J:H ^J(?=OSE#|OSE$):H J(?=OSE):J,H ^JJ?:J,A {western}(?<=_)J(?=[AO]):J,H J$:J,
  (?<![KLS])J(?![BKLMNSTZ])J?:J JJ:
  (?<=I)LL(?=[AO]$)|(?<=A)LL(?=E$):L, {spanish}(?<=A)LL(?=E):L, LL?:L (?<=U)MB(?=ER|$)|MM?:M NN?:N P[BP]?:P
  {western}(?<=(?<!M[AE])IE)R$:,R RR?|WR:R
  (?<=[IY])S(?=L): ^S(?=UGAR):X,S SH(?=EIM|OEK|OL[MZ]):S SH:X {slavic}SI[AO]:S SI[AO]|^S(?=[LMNW])|SZ:S,X
  SCH(?=E[NR]):X,SK SCH(?=OO|UY|E[DM]):SK ^SCH(?!_|W):X,S SCH:X SC[EIY]:S SC.?:SK (?<=[AO]I)S$:,S SS?:S
  TIO(?=N)|TIA|TCH:X {germanic}T[HT]:T TH(?=[AO]M):T TH|TT(?=H):0,T T[DT]?:T
  ^WI[CT]Z:ATS,FFX ^W(?=_):A,F ^W(?=H):A (?<=_)W$|(?<=[EO])W(?=SK[IY]):,F {sch}W:,F WI[CT]Z:TS,FX
  (?<=[AO]U)X$: X[CX]?:KS ZH:J ZZ(?=[AIO]):S,TS {slavic}(?<=[^T])ZZ?:S,TS ZZ?:S`;

const ORIGINS = Object.entries({
  slavic: /[KW]|CZ/,
  western: /^(?!.*(?:[KW]|CZ))/s,
  germanic: /^(?:V[AO]N |SCH)/,
  spanish: /[AO]S?$/,
  notAnger: /^(?![DMR]ANGER)/,
  mc: /^MC/,
  san: /^SAN /,
  sch: /^SCH/,
});

/** Returns a function that encodes a word in upper case, up to `length` characters. */
function encoder(text: string): (word: string, length: number, isAlternative?: boolean) => string {
  const rules = lazy(() =>
    Array.from(
      text.matchAll(/(?:\{(\w+)\})?(\S+):(\S*)/g),
      ([, origin, written = '', codes = '']) => {
        const pattern = new RegExp(written.replaceAll('_', '[AEIOUY]').replaceAll('#', ' '), 'sy');
        return { origin, pattern, codes: codes.split(',') };
      },
    ),
  );
  return (word, length, isAlternative = false) => {
    const origins = ORIGINS.filter(([, pattern]) => pattern.test(word)).map(([name]) => name);
    const ruleAt = (at: number): ReturnType<typeof rules>[number] | undefined =>
      rules().find(({ origin, pattern }) => {
        pattern.lastIndex = at;
        return pattern.test(word) && (origin === undefined || origins.includes(origin));
      });
    let result = '';
    for (let at = 0; at < word.length && result.length < length;) {
      const rule = ruleAt(at);
      at = rule?.pattern.lastIndex ?? at + 1;
      const code = rule?.codes.at(isAlternative ? -1 : 0) ?? '';
      result += code === '=' ? word.charAt(at - 1) : code;
    }
    return result.slice(0, length);
  };
}

export const metaphone = encoder(SINGLE);
export const doubleMetaphone = encoder(DOUBLE);
