r"""SORT and SORT_RO, for reply_cases.py. Only keys with one {hash tag}: a node of several shards answers the same."""

SORT = r"""
sort
sort_ro
sort {t}missing
sort {t}missing LIMIT 0 1 GET x
sort {t}missing STORE {t}d
rpush {t}n 3 1 2
set {t}d x
sort {t}missing STORE {t}d
exists {t}d
sort {t}n
SORT {t}n DESC
sort {t}n desc ASC
sort {t}n asc desc
sort_ro {t}n
sort_ro {t}n desc
sort {t}n alpha
sort {t}n foo
sort {t}n by
sort {t}n get
sort {t}n store
sort {t}n limit
sort {t}n limit 1
sort_ro {t}n store {t}d
sort {t}n store {t}d
lrange {t}d 0 -1
type {t}d
sort {t}n desc store {t}n
lrange {t}n 0 -1
expire {t}n 100
sort {t}n store {t}n
ttl {t}n

rpush {t}n 3 1 2
sort {t}n LIMIT 0 2
sort {t}n LIMIT 1 -1
sort {t}n LIMIT 1 1
sort {t}n LIMIT 2 9223372036854775807
sort {t}n LIMIT 9223372036854775807 9223372036854775807
sort {t}n LIMIT -9223372036854775808 -9223372036854775808
sort {t}n LIMIT -1 2
sort {t}n LIMIT -5 -5
sort {t}n LIMIT 3 1
sort {t}n LIMIT 5 5
sort {t}n LIMIT 0 0
sort {t}n LIMIT a 1
sort {t}n LIMIT 0 a
sort {t}n LIMIT 0 1.5
sort {t}n LIMIT 0 9223372036854775808
sort {t}n LIMIT 0 1 LIMIT 1 1
sort {t}n LIMIT 0 0 STORE {t}d
exists {t}d
sort {t}n LIMIT a 1 foo
sort {t}n foo LIMIT a 1

rpush {t}n 3 1 2
set {t}w_1 abc
sort {t}n by {t}w_*
set {t}w_1 nan
sort {t}n by {t}w_*
set {t}w_1 inf
sort {t}n by {t}w_*
set {t}w_1 -Infinity
sort {t}n by {t}w_*
# ASC marks the weights that Redis 8 refuses, for REDIS_8_DIFFERENCES in test_replies.py.
set {t}w_1 " 5"
sort {t}n by {t}w_* asc
set {t}w_1 "5 "
sort {t}n by {t}w_*
set {t}w_1 +5
sort {t}n by {t}w_*
set {t}w_1 ""
sort {t}n by {t}w_*
set {t}w_1 0x10
sort {t}n by {t}w_* asc
set {t}w_1 "3\x00"
sort {t}n by {t}w_*
set {t}w_1 "3\x00x"
sort {t}n by {t}w_*
set {t}w_1 9223372036854775807
set {t}w_2 9223372036854775806
sort {t}n by {t}w_* desc
sort {t}n by {t}w_* desc get # get {t}w_*
set {t}w_3 -2.5
sort {t}n by {t}w_* get # get {t}w_*
sort {t}n by {t}w_* get # get {t}w_* limit 1 1
sort {t}n by {t}w_* get # get {t}w_* get {t}nope_* store {t}d
lrange {t}d 0 -1
sort {t}n alpha by {t}w_*
sort {t}n alpha by {t}w_* desc
del {t}w_1
sort {t}n alpha by {t}w_*
sort {t}n alpha by {t}w_* desc
sort {t}n by {t}w_*
rpush {t}w_1 a
sort {t}n by {t}w_* get {t}w_*
sort {t}n get {t}w_* store {t}w_1
lrange {t}w_1 0 -1

rpush {t}n 3 1 2
hset {t}h_1 f 9 g x
hset {t}h_3 f -9 "" e
set {t}h_2 5
sort {t}n by {t}h_*->f
sort {t}n by {t}h_*->f get {t}h_*->f get {t}h_*->g get #
sort {t}n by {t}h_*->g alpha
sort {t}n by {t}h_* get {t}h_*
sort {t}n by {t}h_*-> get {t}h_*->
set {t}h_1-> 7
sort {t}n by {t}h_*-> get {t}h_*->
set {t}h_2->x 7
sort {t}n get {t}h_*->x
sort {t}n get {t}h_->* get {t}->*
sort {t}n get {t}h_*->f->g
hset {t}h_1 f->g deep
sort {t}n get {t}h_*->f->g
set {t}1*2 twice
sort {t}n get {t}**2
sort {t}n get # get ##
sort {t}n get #->f
sort {t}n by {t}h_*->f desc limit 0 2 get # store {t}d
lrange {t}d 0 -1

rpush {t}n 3 1 2
sort {t}n by nosort
sort {t}n by nosort desc
sort {t}n by nosort limit 1 1
sort {t}n by nosort desc limit 0 2
sort {t}n by nosort desc limit 1 7
sort {t}n by nosort limit 2 -1
sort {t}n by nosort limit 7 -1
sort {t}n by nosort get # get {t}w_*
sort {t}n by {t}w_* by nosort
sort {t}n by nosort by {t}w_*
sort {t}n by ""
sort {t}n by "#"
sort {t}n by nosort alpha desc
sort {t}n by {t}x->*
sort {t}n by nosort store {t}d
lrange {t}d 0 -1

rpush {t}l b a "" 10 9 x b A
sort {t}l
sort {t}l alpha
sort {t}l alpha desc
sort {t}l alpha limit 2 3
sort {t}l by {t}nope_*
sort {t}l by {t}nope_* desc
sort {t}l by {t}nope_* alpha
sort {t}l store {t}d
exists {t}d
rpush {t}e "" 1 -1
sort {t}e
rpush {t}big 9007199254740993 9007199254740992 1 9007199254740991
sort {t}big
sort {t}big desc
rpush {t}f 1.5 1.50 -1 1e2 007 7
sort {t}f
sort {t}f desc

zadd {t}z 1 30 2 4 3 5 3 10
sort {t}z
sort {t}z desc
sort {t}z alpha
sort {t}z by nosort
sort {t}z by nosort desc
sort {t}z by nosort limit 1 2
sort {t}z by nosort desc limit 1 2
sort {t}z by nosort desc limit 1 -1
sort {t}z by nosort limit -3 5
sort {t}z by nosort limit 4 1
sort {t}z by nosort limit 9223372036854775807 9223372036854775807
sort {t}z by nosort store {t}d
lrange {t}d 0 -1
sort {t}z by nosort desc limit 0 2 store {t}z
lrange {t}z 0 -1

sadd {t}i 3 1 2 10
sort {t}i
sort {t}i desc
sort {t}i alpha
sort {t}i by nosort
sort {t}i by nosort limit 1 2
sort {t}i by nosort store {t}d
lrange {t}d 0 -1
sort {t}i by nosort desc limit 1 2 store {t}d
lrange {t}d 0 -1
sadd {t}s b a c aa
sort {t}s
sort {t}s alpha
sort {t}s alpha desc limit 0 2
sort {t}s by nosort store {t}d
lrange {t}d 0 -1
sort {t}s by nosort get # store {t}d
lrange {t}d 0 -1

set {t}str 1
sort {t}str
sort_ro {t}str
sort {t}str foo
sort {t}str by {t}w_* limit a b
sort {t}str store {t}d
hset {t}h f v
sort {t}h
xadd {t}x 1-1 f v
sort {t}x alpha
sort_ro {t}n x
sort_ro {t}n limit 0
sort_ro {t}n by x get y limit 0 1 desc asc alpha

command getkeys sort n by w_* store d store e
command getkeys sort n store
command getkeys sort n by store store d
command getkeys sort n get store limit store store
command getkeys sort n LIMIT 1 store x
command getkeys sort n LIMIT store
command getkeysandflags sort n store d
command getkeysandflags sort_ro n store d
command getkeys sort
"""
