// For each row of the table in docs/reference/centrifugo.md, the differences that it covers. A difference is a line
// `CASE | .PATH: THEIRS / OURS`. Each pattern has to match at least one.

/** In the cases that @name matches, at a path that ends with @path, our value begins with @ours. */
const at = (name, path, ours) => new RegExp(`^(?=${name.source}).* \\| \\S*(?:${path.source}): .* / (?:${ours.source})`);
const ANY = /.?/;
const WHOLE = /(?<= )/;
const NONE = /none$/;
const error = (code) => new RegExp(`.*"error":\\{"code":${code},`);
const STATUS_400 = /\{"status":400\}/;
const REFUSED = /"refused"/;
const added = (path) => new RegExp(`\\.${path}: none / `);
/** Ours is less by a tenth at most, and by 600 s at most. Both are rounded to 100 s. */
const EARLIER_TTL = {
  test(line) {
    const [, theirs, ours] = /\.ttl: (\d+) \/ (\d+)$/.exec(line) ?? [];
    return theirs - ours > 0 && theirs - ours <= Math.min(theirs / 10, 600) + 100;
  },
  toString: () => 'an earlier ttl',
};

export const KNOWN = {
  'Map subscriptions, shared polls': [
    at(/api method (map|shared_poll)_/, WHOLE, /404/),
    at(/client subscribe in rec \{"type":1\}/, /error\.(code|message)/, /108|"not available"/),
  ],
  'gRPC, WebTransport': [at(/client configuration of (gRPC|WebTransport)/, WHOLE, REFUSED)],
  'Other options': [
    at(/client configuration of (keys for|channel_regex|auto_cache_recover|sub_refresh|subscription streams|named backends|consumers)/, WHOLE, REFUSED),
  ],
  'Added fields': [
    /\.(pub|publications\.\d+)\.time: none \/ "<now>"$/,
    ...['detail', 'gap', 'num_clients', 'body\\.address'].map(added),
    /\.(tags: none \/ \{\}|replies: none \/ \[\])$/,
    at(ANY, /connect\.version/, /"dunlin /),
  ],
  'Missing fields': [at(ANY, /(pub|publications\.0)\.epoch/, NONE), at(ANY, /pub\.version/, NONE), at(/api info/, /metrics/, NONE), at(/api refresh into the future/, /pushes/, /\[\]/)],
  'Added methods': [at(/api connections/, /status/, /200/), at(/api rpc/, WHOLE, /\{"result"/)],
  Sizes: [
    at(/api (publish (100 KB|to "256 bytes"|with a key of 200)|batch of 1025)/, WHOLE, error(107)),
    at(/client sends 100 KB/, /reason/, /"message too big"/),
  ],
  'Long `history`': [at(/api history of 200 messages/, /publications/, /139/), at(/(api|client) history of [24]00 messages/, /more/, /true/)],
  '`history_ttl`': [at(/api history_ttl/, /hasFirst/, /false/)],
  'Payloads that are not JSON': [at(/api publish bytes to log/, /\.0/, error(107)), at(/api publish bytes to log/, /offset/, /0/)],
  'A publish without `version`': [at(/api no version in between in rec/, /pushes|offset/, /\[|2/)],
  '`delta` of a publish': [at(/client deltas of publishes with delta false/, /deltas\.1/, /true/)],
  'Invalid publish options': [
    at(/api publish "data":1,"version":("7"|-1|1\.5) /, /reply|pushes|offset|publications/, /\{"result"|\[|2/),
    at(/backend publish answers \{"result":\{"data":1,("tags":\{"a":1|"version":"7")/, /reply|offset|publications/, /\{"publish"|\[|1/),
  ],
  'Recovery of over 300 messages': [at(/client recover 400/, /received|recovered/, /400|true/)],
  'Cache recovery': [
    at(/client recover in cache/, /subscribe\.offset/, /[356]$/),
    at(/client recover (an unused channel in cache|in cache .*"val":"none")/, /recovered/, /true/),
    at(/client recover in cache \{"offset":6,"tf"/, /publications/, NONE),
  ],
  'Server-side subscriptions': [
    at(/api subscribe in may|client token \{"channels":\["plain:t"/, /epoch|offset|positioned|recoverable/, /"<|2|true/),
    at(/api subscribe in rec \{"recover_since"/, /pushes/, /\[/),
    at(/api subscribe twice/, /pushes/, /\[\{"channel":"[^"]*","pub"/),
  ],
  '`subs` in a two-way `connect`': [at(/client connect \{"subs":\{"a"/, /subs/, NONE)],
  'Positions without history': [at(/client subscribe in plain \{"(positioned|recoverable)"/, /offset|epoch|positioned|recoverable/, /2|none/)],
  'Filter and delta together': [at(/client subscribe in rec \{"delta":"fossil","tf"/, WHOLE, error(107))],
  '`$` and `#` channels': [
    at(/client rights of .* in \$anon/, /history|presence|stats|publish/, /103/),
    at(/client subscribe to plain:a#|backend publish to (\$asked|asked:order#)|backend subscribe to the personal/, WHOLE, error(103)),
  ],
  '`pattern` of `channels`': [at(/api channels like -[?[{]/, /-[ab]/, NONE)],
  "Web pages from the server's own origin": [at(/client origin its own/, WHOLE, /"connected"/)],
  'Paths with a prefix': [at(/client a path without the prefix/, WHOLE, /401/)],
  'A bad value in a command': [
    /^client (connect|history|sends|subscribe in) .* \| : \{"closed":3501,.* \/ .*"error":\{"code":10[37],/,
    at(/client channel_limit in a token/, WHOLE, error(106)),
  ],
  'API calls without a user': [at(/api (disconnect|subscribe|unsubscribe|refresh) without a user/, WHOLE, error(107))],
  'Input that only Dunlin refuses': [
    at(/api (unsubscribe to ""|batch without commands)|client token \{"channels":\[""\]/, /(?<= )|error/, /.*"code":107/),
    at(/api broadcast with (an empty name|no data)/, /\.[01]/, error(107)),
    at(/api batch with two methods/, WHOLE, STATUS_400),
    at(/api lines ("\\n"|.*\\n\{")/, /status|published/, /400|0/),
    at(/api publish "data":1,"tags":\{"a":null\}/, /reply|pushes|offset|publications/, /\{"status":400|\[|1/),
    at(/api disconnect \{"disconnect":\{"code":1000/, /end|reply/, /"open"|\{"error":\{"code":107/),
    at(/client (token with a line end|sends .*"subscribe".*"presence")/, WHOLE, /\{"closed":350[01]/),
  ],
  'Input that only Dunlin accepts': [
    at(/api info of the body ""/, WHOLE, /200/),
    at(/api lines \{"method":"channels"\}/, WHOLE, /\["channels"\]/),
    at(/api unsubscribe to "nowhere:a"/, WHOLE, /\{"result"/),
    at(/client filter .*("val":""|"cmp":"ex","val"|"vals":\[\])/, WHOLE, /\[/),
    at(/client sends (\{\}|\{"id":5,"unsubscribe":\{\}\}) /, WHOLE, /\{"replies"/),
    at(/client subscribe to plain:ä b/, WHOLE, /\{"subscribe"/),
    at(/client token (with padding|with the header \{"alg":"PS256"|\{"aud":null|\{"iat":"text")/, WHOLE, /\{"connect"/),
  ],
  'Error codes': [
    at(/client rights of an anonymous client in (log|plain|room)/, /history|presence|stats/, /103/),
    at(/api history .*"reverse":true,"since":\{"offset":0/, /code|message/, /107|"bad request"/),
    at(/api subscribe in plain \{"expire_at":1\}/, /code|message/, /110|"expired"/),
    at(/api (batch with a wrong type|publish of the body "")/, WHOLE, error(107)),
    at(/client token \{"b64info":"!"/, WHOLE, /\{"closed":3500/),
    at(/client sub_refresh with a token that has expired/, WHOLE, error(109)),
  ],
  'Refusals without code or text': [
    at(/api disconnect \{"disconnect":\{("code":4500|"reason":"why"|)\}/, /closed|reason/, /3503|"force disconnect"|"why"/),
    at(/backend \w+ answers \{"(disconnect":\{"code":4501|error":\{"code":403)\}\}/, /reason|message/, REFUSED),
    at(/backend \w+ answers \{"error":\{"message":"no"\}\}/, /code/, /103/),
    at(/backend \w+ answers \{"disconnect":\{"code":(5,|4501,"reason":"\{)/, /closed|reason/, /3503|"no"|"refused"/),
  ],
  'Backend answers without `result`': [
    at(/backend (subscribe|publish) answers (\{\}|null|\{"detail":"no"\}|\{"result":null\}) (?!with)/, /(?<= )|reply|offset|publications/, /\{"error":\{"code":103|0|\[\]/),
  ],
  'Fields of backend responses': [
    at(/backend connect answers .*"expired":true/, WHOLE, error(110)),
    at(/backend (publish|rpc) answers \{"result":\{"data":null/, /data/, /\{"answer"|none/),
    at(/backend subscribe answers \{"result":\{"expire_at":LATER/, /expires|ttl/, NONE),
    at(/backend refresh answers \{"disconnect"/, /closed|reason/, /4501|"no"/),
    at(/backend refresh answers \{"error"/, /end/, /"nothing"/),
    at(/backend connect answers user twice/, WHOLE, /"lower"/),
  ],
  'Status 201 of a backend': [/^backend (connect|subscribe|publish) answers with status 201 /],
  'Subscribes that the backend decides': [at(/backend subscribe to a slow and a fast/, /fastIsFirst/, /true/)],
  'A failed `rpc`': [
    /^backend rpc answers .* \| \.error\.(code: 100 \/ 1000|message: "internal server error" \/ "outcome unknown"|temporary: true \/ none)$/,
    at(/backend rpc answers with status 201/, WHOLE, /\{"rpc"/),
  ],
  '`ttl` of a token': [EARLIER_TTL],
  'Extending connections through the backend': [
    at(/backend connect with a token (?!and)/, /expires|ttl/, /true|10000|9[4-9]00/),
    at(/backend refresh fails (?!with)/, /end/, /\{"closed":3005/),
  ],
};
