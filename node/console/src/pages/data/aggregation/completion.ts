// What editors of stages offer while one types: operators, and fields of the collection.
import type { Completion, CompletionContext, CompletionResult, CompletionSource } from '@codemirror/autocomplete';
import type { Suggestion } from '@/ui/ComboBox';

const OPERATORS =
  // Of filters.
  '$and $or $nor $not $eq $ne $gt $gte $lt $lte $in $nin $exists $type $all $elemMatch $size $mod $regex $expr ' +
  '$geoWithin $geoIntersects $near $nearSphere $text $search $bitsAllSet $bitsAnySet ' +
  // Of expressions.
  '$sum $avg $min $max $first $last $push $addToSet $stdDevPop $stdDevSamp $mergeObjects ' +
  '$firstN $lastN $minN $maxN $top $bottom $topN $bottomN $median $percentile $rank $denseRank $shift ' +
  '$convert $getField $sortArray $regexFind $regexFindAll $rand $meta ' +
  '$add $subtract $multiply $divide $abs $ceil $floor $round $trunc $pow $sqrt $concat $substrCP $toLower $toUpper $trim $split ' +
  '$indexOfCP $strLenCP $regexMatch $arrayElemAt $concatArrays $filter $map $reduce $slice $reverseArray $isArray $range $zip ' +
  '$cond $ifNull $switch $let $literal $cmp $year $month $dayOfMonth $hour $minute $dayOfWeek $dateToString $dateFromString ' +
  '$toString $toInt $toLong $toDouble $toDate $objectToArray $arrayToObject $setUnion $setIntersection $setDifference';

const operators = OPERATORS.split(' ').map((label): Completion => ({ label, type: 'keyword' }));

/** What fits behind `typed`, the beginning of a text in quotes. A `$` may begin an operator or the value of a field. */
export function completionsFor(typed: string, fields: readonly Suggestion[], isName: boolean): readonly Completion[] {
  const own = fields.map(({ id, detail }): Completion => ({ label: id, type: 'property', ...(detail ? { detail } : {}) }));
  if (isName) return typed.startsWith('$') ? operators : [...own, ...operators];
  return own.map((field) => ({ ...field, label: `$${field.label}` }));
}

/** Completes inside of quotes. */
export function stageCompletion(fields: readonly Suggestion[]): CompletionSource {
  return (context: CompletionContext): CompletionResult | null => {
    const quoted = context.matchBefore(/"[\w$.]*/);
    if (!quoted || (!context.explicit && quoted.to - quoted.from < 2)) return null;
    const before = context.state.sliceDoc(0, quoted.from).trimEnd();
    const typed = quoted.text.slice(1);
    // Names stand behind a brace or a comma; in arrays of values that is a guess that costs nothing.
    const isName = /[{,]$/.test(before) && !/\[[^\]{}]*$/.test(before);
    return { from: quoted.from + 1, options: [...completionsFor(typed, fields, isName)], validFor: /^[\w$.]*$/ };
  };
}
