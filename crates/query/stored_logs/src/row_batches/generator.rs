//! Seeded rows and queries.

use crate::test_parts::{TestRow, noise};
use model::Labels;

pub const SECOND: i64 = 1_000_000_000;

/// Each line is a name, and its choices between `¦`. Those after `‖` are odd: only some seeds use them, and rarely.
const GRAMMAR: &str = r#"
$level info¦info¦warn¦ERROR‖¦notice¦\u0069nfo
$status 200¦200¦204¦301¦500‖null¦"404"¦[1, "x"]¦true¦-0¦1e3¦007¦""¦nope¦[1,,]
$took #.#¦#‖nope¦¦1e400¦0x10
$word alpha¦Bravissimo¦kelvin¦charlie#¦ord@@@‖x0rd@@@1¦é¦Kelvin¦ОШИБКА¦a=b¦a b¦a\"b¦\u0041lpha¦\q¦¦�¦"¦\¦a'b¦{¦␛[31mred
$text $word¦disk $word is full¦connection refused¦$path‖ status=418 ¦KeyError: 'id'
$path /¦/simple/$word/¦/search?q=$word&page=#¦/files/$id
$ip 10.0.0.#¦10.1.#.7¦203.0.113.17‖2001:db8::#¦110.0.0.1
$id 4bf92f3577b34da6a3ce929d0e0e4@@@‖fa54e93b-85f4-4f0d-8e46-45530f6a2@@@¦00f067aa0ba90@@@¦d0e0e4@@@¦x4bf92f3577b34da6a3ce929d0e0e4@@@0
$time 2026-03-01T10:00:00.@@@Z
$object {"level":"$level","status":$status,"took":$took,"text":"$text","at":{"ip":"$ip"},"id":"$id"}
$shuffled {⟨"list":[{"b":#,"a":1}]·"größe":$status·"text":"$word"·"id":"$id"⟩}¦{⟨"level":"$level"·"status":$status·"text":"$text"·"at":{"ip":"$ip"}·"id":"$id"⟩}¦{ ⟨"at_ip":"$word"·"at":{"ip":"$ip"}·"took":$took· "list":[$status]·"_entry":"status=#"⟩}¦$level {⟨"status":$status·"path":"$path"·"took":$took·"text":"$word"⟩}
$FORMAT $shuffled¦$shuffled¦$object¦$time stdout F $object¦{"list":[$status,"$word"], "status": $status, "path":"$path"}¦{"status":$status,"status":"$word","took_extracted":1,"took":$took}¦{"at":{"ip":"$ip","deep":{"k#":$status,"text":"$word"}},"text":"$text"}¦{"_entry":"status=$word","text":"$word",}¦text="$text",status=$status id="$id"$word¦$object trailing¦ts=$time level=$level status=$status took=$took text="$text" id=$id wait=$tookms¦took=$took none= flag path=$path text=$word text=$word¦$ip - - [01/Mar/2026:10:00:00 +0000] "GET $path HTTP/1.1" $status # "$text" $took¦2026-03-01 10:00:00,@@@ $level [pool-#] job '$word' of $word (status=$status, id=$id)¦$level $text␤  at $word␤KeyError: #¦get|$level|/files/$id|$word|$status|#.#.@|$word/#.@ {"text":"$word","at":"3.#.@"}¦$ip "$time" - "GET $path" HTTP/1.1 $status # "$word, $level"¦$text¦␛[3@m$level␛[m$word ␛[1mid=␛[0;39m$id␛[2m status=$status␛[m¦{"größe":$status,"list":[{"b":#,"a":"$word"}],"text":"\u001b[1m$level\u001b[m $word","x":"\u00e9 \"a\/b"}¦
$name status¦status¦level¦text¦took¦id¦path¦at_ip¦app¦status_extracted¦took_extracted¦x¦detected_level¦line_level¦request_status¦__error__¦at_deep_text¦line_pattern¦list¦größe
$needle $word¦$text¦$ip¦$id¦ravis¦e0e4@@@¦@@@¦status=2¦":500¦0,"¦","status¦{"level¦" 30¦0¦ ¦¦error¦id'¦|$word|¦|$status|#¦$level|/¦"$word"¦/$word/¦1 $status ¦#.@¦ $ip 
$regex (?i)KELVIN¦(?i)error|bravi¦[0-9]\.1[0-9]+¦^\{¦full$¦disk .* full¦\b500\b¦x*¦status.{1,2}20[04]¦(?i)ошибка¦charlie\d\d
$filter |= `$needle`¦!= `$needle`¦|= `$needle` or `$needle`¦|~ `$regex`¦!~ `$regex`¦|= ip("10.0.0.0/27")¦|> `<_>disk <_> is<_>`¦| where `$name=$word`¦| where `at.ip=$ip/24`¦| where `$ip/14`¦| where `id=$id OR NOT status=200`¦| where `id=$id`¦| where `text=$text`¦| where -`$name=$status`¦| where `status>=400` or `level=warn`¦| search `$needle`¦| search -`$needle` `DISK<_>full`¦| search "KeyError: alpha"¦| search words `$needle`¦| search words `#` -`$word`¦| search words `disk<_>$word`¦| search `$needle` or `$word` -`full` or `#`¦| search words `$level $word`¦| search `é "a/b`
$lead ¦¦^¦$¦\b¦ ¦status=¦"status":¦" ¦text.{1,3}¦(?:took|id)=¦,
$part \S+¦\w*¦\d+¦[^"]+¦[^"]*"¦.*¦.+?¦ ¦\d{3}¦(?s:.*)\n¦(?:info|alpha)?¦[\d.]+¦(?i)[a-z]+¦(?:\S+ )+
$piece {{.$name}}¦{{.text}}¦{{.status}}¦{{.level}}¦{{__line__}}¦ ¦ status=¦ text="¦"¦\¦=
$joined $piece$piece¦$piece$piece$piece$piece¦x={{.$name}} {{__line__}}¦status={{.took}} text="{{.text}}" x={{.level}}{{.status}}¦{"status":{{.status}},"text":"{{.$name}}{{.level}}"}¦{"at":{{__line__}},"x":1}
$parser | json¦| json¦| logfmt¦| logfmt¦| json status, x="list[1]", text="at.deep.text"¦| json x="at", text, took="status[0]"¦| logfmt --strict¦| logfmt --keep-empty¦| logfmt x="status", text¦| json x="missing", status="at.ip", took¦| pattern `<at_ip> - <_> "<_> <path> <_>" <status> <took> "<text>"`¦| pattern `<_> <_> <_> <x>` | line_format `{{.x}}` | json¦| pattern `ts=<_> level=<level> <text>`¦| regexp `(?P<status>\d{3}) (?P<text>\S*)`¦| regexp `$lead(?P<status>$part)$part(?P<text>$part)$lead`¦| regexp `$lead(?P<text>$part$part)` | $test¦| regexp `^(?P<at_ip>\S+) .*?"\w+ (?P<path>\S+) [^"]*" (?P<status>\d{3}) (?P<took>\d+)`¦| pattern `<_> HTTP/1.1" <status> <_>`¦| pattern `<_>|<level>|<path>|<text>|<status>|<_>|<x>/<took> <_>`¦| pattern `<at_ip> "<_>" - "<x> <path>" <_> <status> <took> "<text>, <level>"`¦| pattern `<x>.<took>/<text>.<_>`¦| regexp `"at":"3\.(?P<status>\d+)\.(?P<x>1)?`¦| regexp `status=(?P<x>\d)`¦| classify¦| unpack¦| extract_fields¦| extract_fields¦| extract_fields | $test¦| extract_fields¦| extract_fields | $test
$test $name=`$word`¦$name!=`$word`¦text!~`alpha|kel.*`¦$name!=""¦$name=""¦status="200"¦text=`$text`¦id="$id"¦text=~`.*ravis.*|alpha`¦status>=300¦took<50¦wait>40ms¦at_ip=ip("10.0.0.0/8")¦__error__=""¦line_level="error"
$stage $filter¦$parser¦| $test¦| $test¦| $test or $test¦| $test, $test¦| drop __error__, __error_details__¦| drop $name, status="200"¦| keep $name, level=~"i.*"¦| label_format x=$name¦| label_format status=`{{.$name}}`, x=status¦| label_format x=`{{.level}}/{{div 7 .status}}`¦| label_format x=`{{ contains "alpha" __line__ }}` | x="true"¦| label_format x=`{{ __timestamp__ | unixEpoch }}`¦| line_format `{{.text}}`¦| line_format `x={{.$name}} y`¦| line_format `$joined`¦| label_format x=`$piece`, text=`$joined`¦| decolorize
$stages ¦$filter¦$stage¦$parser¦$parser $stage¦$filter $parser $stage¦$parser $parser $stage¦$parser $stage $stage $stage¦$parser | line_format `$joined` $parser $stage¦$parser | line_format `$joined` $filter¦| line_format `{{trim __line__}}` $parser $stage
$errors ¦| __error__=""¦| drop __error__¦| drop __error__
$log {app=~".+"} $stages $errors
$QUERY $log¦$log¦sum by ($name) (count_over_time($log [20s]))¦sum by ($name, $name) (count_over_time($log [7s]))¦count_over_time($log [20s])¦sum by ($name) (bytes_rate($log [20s]))¦max_over_time($log | unwrap took | __error__="" [20s]) by ($name)¦last_over_time($log | unwrap status | __error__="" [20s]) by (app)¦sum(sum_over_time($log | unwrap duration(wait) [20s]))
"#;

const STREAMS: [&str; 3] =
    [r#"{app="a"}"#, r#"{app="b", took="9", text="alpha"}"#, r#"{app="c", status="s", level="error"}"#];
const METADATA: [(&str, &str); 6] = [
    ("id", "$id"),
    ("status", "$status"),
    ("text", "$text"),
    ("detected_level", "$level"),
    ("exception_type", "KeyError"),
    ("exception_message", "$word"),
];

pub struct TestDice {
    state: u64,
    /// A name, its usual choices, and its odd ones.
    rules: Vec<(&'static str, Vec<&'static str>, Vec<&'static str>)>,
}

impl TestDice {
    pub fn new(seed: u64, has_odd_values: bool) -> TestDice {
        let mut dice = TestDice { state: seed << 32, rules: Vec::new() };
        for (name, choices) in GRAMMAR.lines().filter_map(|rule| rule.split_once(' ')) {
            let (usual, odd) = choices.split_once('‖').map_or((choices, None), |(usual, odd)| (usual, Some(odd)));
            let odd =
                odd.iter().flat_map(|odd| odd.split('¦')).filter(|_| has_odd_values && dice.below(5) == 0).collect();
            dice.rules.push((name, usual.split('¦').collect(), odd));
        }
        dice
    }

    pub fn below(&mut self, limit: usize) -> usize {
        self.state += 1;
        noise(self.state) as usize % limit
    }

    /// Returns the length of the name at the start of a text, and one of its choices.
    fn choose(&mut self, text: &str) -> Option<(usize, &'static str)> {
        let [oddness, choice] = [12, 1 << 20].map(|limit| self.below(limit));
        let (name, usual, odd) = self.rules.iter().rfind(|(name, ..)| text.starts_with(name))?;
        let choices = if oddness == 0 && !odd.is_empty() { odd } else { usual };
        Some((name.len(), choices[choice % choices.len()]))
    }

    /// Replaces each name with a choice, `#` with a number, and `@` with a digit. Shuffles the members in `⟨…·…⟩`.
    pub fn expand(&mut self, mut text: &str) -> String {
        let mut out = String::new();
        while let Some(letter) = text.chars().next() {
            let mut len = letter.len_utf8();
            match letter {
                '$' if let Some((name_len, choice)) = self.choose(text) => {
                    out += &self.expand(choice);
                    len = name_len;
                }
                '⟨' if let Some((members, _)) = text[len..].split_once('⟩') => {
                    let mut rest: Vec<&str> = members.split('·').collect();
                    let shuffled = Vec::from_iter((0..rest.len()).map(|_| rest.swap_remove(self.below(rest.len()))));
                    out += &self.expand(&shuffled.join(","));
                    len += members.len() + '⟩'.len_utf8();
                }
                '#' => out += &self.below(100).to_string(),
                '@' => out += &self.below(8).to_string(),
                '␤' => out.push('\n'),
                '␛' => out.push('\x1b'),
                _ => out.push(letter),
            }
            text = &text[len..];
        }
        out
    }

    /// Rows of up to three formats within 100 seconds.
    pub fn rows(&mut self, count: usize) -> Vec<TestRow> {
        let formats: Vec<_> = (0..=self.below(3)).filter_map(|_| self.choose("$FORMAT")).collect();
        let names: Vec<_> = METADATA.into_iter().filter(|_| self.below(4) == 0).collect();
        let row = |number: usize| {
            let own: Vec<_> = names.iter().filter(|_| self.below(3) > 0).collect();
            let metadata = Labels::from_pairs(own.into_iter().map(|(name, value)| (*name, self.expand(value))));
            let (_, format) = formats[self.below(formats.len())];
            (
                STREAMS[self.below(STREAMS.len())],
                (number * 100 / count) as i64 * SECOND + number as i64,
                self.expand(format),
                metadata,
            )
        };
        (0..count).map(row).collect()
    }
}
