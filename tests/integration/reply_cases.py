r"""What test_replies.py asks redis-server and Bulkhead: for each command of the groups string, hash, generic,
connection and server the forms that are right, and those that are wrong in each way there is.

One command a line, written as for redis-cli: words are separated by blanks, "…" holds blanks, quotes and
escapes (\r \n \" \\ \xHH). An empty line ends a case: the next one finds an empty server and a new
connection. A line that begins with "#" is a comment.
"""
from reply_cases_acl import ACL
from reply_cases_blocking import BLOCKING
from reply_cases_pubsub import PUBSUB
from reply_cases_list import LIST
from reply_cases_script import SCRIPT
from reply_cases_set import SET
from reply_cases_sort import SORT
from reply_cases_transaction import TRANSACTION
from reply_cases_zset import GEO, SORTED_SET

STRING = r"""
append k
append k a b
append k ""
append k abc
append k ""
object encoding k
append k def
get k
strlen k
type k

set n 12
append n 3
object encoding n
get n
incr n
object encoding n

get
get k k
get k
set k v
get k
get "bin\x00\r\nkey"
set "bin\x00\r\nkey" "\x00\xff\r\n"
get "bin\x00\r\nkey"

set
set k
set k v
set k v x
set k v nx
set k v NX XX
set k v XX GET
set new v XX
set new v NX GET
set new w NX GET
set new x XX GET
set k v GET GET
set k v ex
set k v EX 0
set k v EX -1
set k v EX x
set k v EX 1.0
set k v EX " 1"
set k v EX +1
set k v EX 01
set k v EX 9223372036854775807
set k v EX 9223372036854775808
set k v EX 9223372036854775
set k v EX 9223370400000000
set k v PX 9223372036854775807
set k v PX 0
set k v PX -1
set k v PX x
set k v EXAT 0
set k v EXAT x
set k v EXAT -5
set k v PXAT 0
set k v PXAT 9223372036854775808
set k v PXAT -9223372036854775808
set k v EX 100 PX 100
set k v EX 100 EX 100
set k v EX 100 KEEPTTL
set k v KEEPTTL EX 100
set k v KEEPTTL KEEPTTL
set k v EX 100 NX GET
set k v EX
set k v PXAT
set k v EXAT 100 EX
set k v PERSIST
set k v NX EX 0
set k v EX 0 x
get k

set k v PX 100000
set k w KEEPTTL
persist k
set k v EX 100000
set k w
persist k
set k v EXAT 4102444800
expiretime k
set k v PXAT 4102444800123
pexpiretime k
set k v KEEPTTL NX
set k v KEEPTTL XX
expiretime k
set k w GET
pexpiretime k
set k 1 EX 1000
incr k
persist k

set k v
setnx
setnx k
setnx k w x
setnx k w
get k
setnx other 5
object encoding other

setex
setex k
setex k 10
setex k 10 v x
setex k 0 v
setex k -1 v
setex k x v
setex k 1.5 v
setex k 9223372036854775807 v
setex k 9223372036854775808 v
setex k 100000 v
get k
psetex
psetex k 10
psetex k 10 v x
psetex k 0 v
psetex k -1 v
psetex k x v
psetex k 9223372036854775807 v
psetex k 100000000 v
get k
persist k

getset
getset k
getset k v x
getset k v
getset k 5
object encoding k
set k v EX 100000
getset k w
ttl k

getdel
getdel k k
getdel k
set k v
getdel k
exists k

getex
getex k
set k v
getex k
getex k x
getex k EX
getex k EX 0
getex k EX -1
getex k EX x
getex k EX 9223372036854775808
getex k EX 9223372036854775807
getex k PX 0
getex k PX x
getex k EXAT 0
getex k EXAT -1
getex k PXAT x
getex k PERSIST EX 10
getex k EX 10 PERSIST
getex k EX 10 PX 10
getex k PERSIST PERSIST
getex k KEEPTTL
getex k NX
getex k EXAT 4102444800
expiretime k
getex k
expiretime k
getex k PERSIST
ttl k
getex k EXAT 1
exists k
getex missing EX 10
getex missing EX 0
getex missing EX x
getex missing x

incr
incr k k
decr
decr k k
incrby k
incrby k 1 2
decrby k
incr k
incr k
decr k
incrby k 10
incrby k -20
decrby k -20
decrby k 5
incrby k x
incrby k 1.0
incrby k ""
incrby k " 1"
incrby k +1
incrby k 01
incrby k -0
incrby k 9223372036854775807
incrby k 9223372036854775808
incrby k -9223372036854775808
decrby k 9223372036854775807
decrby k -9223372036854775808
decrby k 9223372036854775808
get k
object encoding k
set k 9223372036854775807
incr k
set k -9223372036854775808
decr k
set k abc
incr k
incrby k 5
incrby k x
decr k
set k " 1"
incr k
set k 1.5
incr k
set k ""
incr k
set k 99999999999999999999
incr k
set k 00012
incr k

incrbyfloat
incrbyfloat k
incrbyfloat k 1 2
incrbyfloat k 1.5
incrbyfloat k -1.5
object encoding k
incrbyfloat k 5
object encoding k
incrbyfloat k 0.1
incrbyfloat k 1e2
incrbyfloat k 3.0e-2
incrbyfloat k x
incrbyfloat k ""
incrbyfloat k " 1"
incrbyfloat k "1 "
incrbyfloat k 1e400
incrbyfloat k 1e5000
incrbyfloat k inf
incrbyfloat k -inf
incrbyfloat k nan
incrbyfloat k infinity
incrbyfloat k 0x10
incrbyfloat k +1
incrbyfloat k .5
incrbyfloat k 5.
incrbyfloat k 1e
incrbyfloat k "1\x00"
incrbyfloat k 1e17
incrbyfloat k 1e300
set k abc
incrbyfloat k 1
incrbyfloat k x
set k inf
incrbyfloat k 1
set k 3
incrbyfloat k 1.000000000000000000005
incrbyfloat k -0.000000000000000000005
incrbyfloat f 1e-17
incrbyfloat f 1e-18
incrbyfloat z 0
incrbyfloat z -0
incrbyfloat neg -0
get neg

incrbyfloat {t}k 5
object encoding {t}k
rename {t}k {t}m
object encoding {t}m
copy {t}m {t}n
object encoding {t}n
move {t}n 3
select 3
object encoding {t}n
incrbyfloat {t}n 0
object encoding {t}n
incr {t}n
object encoding {t}n

getrange
getrange k
getrange k 0
getrange k 0 1 2
getrange k 0 x
getrange k x 0
getrange k 0 9223372036854775808
set k "Hello World"
getrange k 0 -1
getrange k 0 4
getrange k -5 -1
getrange k 5 3
getrange k -1 -5
getrange k -100 -50
getrange k -100 3
getrange k 6 100
getrange k 100 200
getrange k 0 9223372036854775807
getrange k -9223372036854775808 9223372036854775807
getrange k 0 0
getrange k 10 10
getrange k 11 11
set k 12345
getrange k 1 3
substr k 1 3
substr
substr k 1
substr k 1 2 3
substr k x 1
substr k 0 -1

setrange
setrange k
setrange k 0
setrange k 0 v w
setrange k x v
setrange k -1 v
setrange k 0 ""
exists k
setrange k 5 hello
get k
setrange k 2 AB
get k
object encoding k
setrange k 536870912 v
setrange k 536870911 vv
setrange k 9223372036854775807 v
setrange k 9223372036854775808 v
setrange k 536870911 ""
set n 12345
setrange n 1 x
get n
object encoding n
setrange n -1 ""

strlen
strlen k k
strlen k
set k 12345
strlen k

mget
mget k
set {t}a 1
set {t}b two
mget {t}a {t}b {t}c
mget {t}a {t}a
mget x y {t}a z {t}b

mset
mset k
mset k v j
mset k v
mset a 1 b 2 c 3 d 4 e 5
mget a b c d e k
mset a 1 a 2
get a
object encoding a
mset a 1 b
mset a 1 b 2 c

msetnx
msetnx k
msetnx k v j
msetnx {t}a 1 {t}b 2
msetnx {t}b 3 {t}c 4
mget {t}a {t}b {t}c
msetnx {t}x 1 {t}x 2
get {t}x

lcs
lcs a
lcs {t}a {t}b
set {t}a ohmytext
set {t}b mynewtext
lcs {t}a {t}b
lcs {t}a {t}b LEN
lcs {t}a {t}b IDX
lcs {t}a {t}b IDX MINMATCHLEN 4
lcs {t}a {t}b IDX MINMATCHLEN 4 WITHMATCHLEN
lcs {t}a {t}b IDX WITHMATCHLEN
lcs {t}a {t}b WITHMATCHLEN
lcs {t}a {t}b IDX LEN
lcs {t}a {t}b LEN IDX
lcs {t}a {t}b MINMATCHLEN
lcs {t}a {t}b MINMATCHLEN x
lcs {t}a {t}b MINMATCHLEN -1
lcs {t}a {t}b IDX MINMATCHLEN -1
lcs {t}a {t}b MINMATCHLEN 9223372036854775808
lcs {t}a {t}b nonsense
lcs {t}a {t}b LEN LEN
lcs {t}a {t}a
lcs {t}a {t}missing IDX
lcs {t}missing {t}missing LEN
"""

BITMAP = r"""
setbit
setbit k
setbit k 1
setbit k 1 1 1
setbit k 1 1
setbit k 1 1
setbit k 1 0
setbit k 1 0
setbit k 100 1
setbit k 3000 1
strlen k
getbit k 100
getbit k 101
getbit k 3000
getbit k 300000
getbit missing 0
getbit missing 4294967295
object encoding k
setbit k 4294967296 1
setbit k 34359738368 1
setbit k -1 1
setbit k x 1
setbit k 1.0 1
setbit k "" 1
setbit k " 1" 1
setbit k 01 1
setbit k #1 1
setbit k 99999999999999999999999999 1
setbit k 9223372036854775807 1
setbit k 1 2
setbit k 1 -1
setbit k 1 x
setbit k 1 1.0
setbit k x x
getbit
getbit k
getbit k 1 1
getbit k -1
getbit k x
getbit k 4294967296
getbit k 9223372036854775808
bitcount k
expire k 1000
setbit k 77 1
persist k

set n 12345
object encoding n
getbit n 3
bitcount n
bitpos n 1
setbit n 0 0
object encoding n
get n
set s "short text"
object encoding s
setbit s 0 0
object encoding s
setbit s 7 1
get s
set t 77
bitfield t get u8 0
object encoding t
bitfield t overflow fail set u2 0 9
object encoding t
append app ""
setbit app 5 0
get app

bitcount
bitcount k 0
bitcount k 0 1 2 3
bitcount missing
bitcount missing 0 -1
bitcount missing 0 -1 bit
set k foobar
bitcount k
bitcount k 0
bitcount k 0 0
bitcount k 1 1
bitcount k 0 -1
bitcount k 1 -2
bitcount k -2 -1
bitcount k -2 -3
bitcount k -200 -100
bitcount k -100 -200
bitcount k 5 1
bitcount k 6 100
bitcount k 5 100
bitcount k 0 0 bit
bitcount k 5 30 BIT
bitcount k 5 30 Byte
bitcount k -8 -1 bit
bitcount k -9 -7 bit
bitcount k -7 -9 bit
bitcount k 46 47 bit
bitcount k 47 48 bit
bitcount k 48 49 bit
bitcount k 9223372036854775807 -9223372036854775808 bit
bitcount k -9223372036854775808 9223372036854775807 bit
bitcount k -9223372036854775808 9223372036854775807
bitcount k -9223372036854775808 -9223372036854775808
bitcount k x 1
bitcount k 1 x
bitcount k 1 1.5
bitcount k 9223372036854775808 1
bitcount k 0 -1 nonsense
bitcount k 0 -1 ""
bitcount k x 1 nonsense
bitcount k -2 -3 nonsense
set e ""
bitcount e
bitcount e 0 -1
bitcount e -1 0 bit

bitpos
bitpos k
bitpos missing 1
bitpos missing 0
bitpos missing 0 5
bitpos missing 0 5 -1
bitpos missing 1 5 -1 bit
set k "\xff\xf0\x00"
bitpos k 0
bitpos k 1
bitpos k 1 1
bitpos k 1 2
bitpos k 1 3
bitpos k 0 0
bitpos k 0 0 0
bitpos k 0 2 2
bitpos k 0 -1
bitpos k 0 -3 -3
bitpos k 1 -1 -1
bitpos k 1 7 15 bit
bitpos k 1 12 23 bit
bitpos k 0 7 15 bit
bitpos k 0 7 11 bit
bitpos k 0 -13 -9 bit
bitpos k 1 5 1
bitpos k 0 5 1
bitpos k 0 100
bitpos k 0 -100
bitpos k 0 -100 -50
bitpos k 2
bitpos k -1
bitpos k x
bitpos k 1.0
bitpos k 1 x
bitpos k 1 0 x
bitpos k 1 0 1 nonsense
bitpos k 1 x 1 bit
bitpos k 1 0 x bit
bitpos k 1 0 x nonsense
bitpos k 1 0 1 bit more
bitpos k 1 -9223372036854775808 9223372036854775807 bit
bitpos k 1 9223372036854775807 -9223372036854775808
set k "\xff\xff\xff"
bitpos k 0
bitpos k 0 0
bitpos k 0 0 -1
bitpos k 0 3
bitpos k 0 20 -1 bit
set k ""
bitpos k 0
bitpos k 1
bitpos k 0 0
bitpos k 0 0 -1
set n 12
bitpos n 1

bitop
bitop and
bitop and {t}d
bitop nonsense {t}d {t}a
bitop not {t}d {t}a {t}b
bitop not {t}d {t}a
bitop and {t}d {t}a {t}b
exists {t}d
set {t}a "\xff\x0f\x33"
set {t}b "\x55\xaa"
set {t}n 12345
bitop and {t}d {t}a {t}b
get {t}d
bitop OR {t}d {t}a {t}b
get {t}d
bitop Xor {t}d {t}a {t}b
get {t}d
bitop not {t}d {t}a
get {t}d
object encoding {t}d
bitop and {t}d {t}a
get {t}d
bitop or {t}d {t}n
get {t}d
object encoding {t}d
incr {t}d
bitop and {t}d {t}a {t}missing {t}b
get {t}d
bitop or {t}d {t}missing {t}a {t}n {t}missing {t}b
get {t}d
bitop xor {t}a {t}a {t}a
get {t}a
bitop not {t}b {t}b
get {t}b
bitop xor {t}d {t}a {t}b {t}n {t}b {t}a
get {t}d
expire {t}d 1000
bitop or {t}d {t}b
ttl {t}d
set {t}e ""
bitop or {t}d {t}e {t}missing
exists {t}d
bitop and {t}d {t}e
bitop not {t}d {t}e
bitop "" {t}d {t}a
bitop andnot {t}d {t}a

bitfield
bitfield k
bitfield k get
bitfield k get u8
bitfield k get u8 0
exists k
bitfield k set u8 0 255 get u8 0 get i8 0 get u4 2 get i4 2 get u1 7 get i1 7
bitfield k incrby u8 0 1
bitfield k incrby i5 100 1 GET U4 0
bitfield k incrby i5 100 1 get u4 0
strlen k
bitfield k set i8 0 127 incrby i8 0 1 incrby i8 0 -1
bitfield k overflow sat set i8 0 127 incrby i8 0 1 incrby i8 0 -256 incrby i8 0 -300
bitfield k overflow fail set u8 0 255 incrby u8 0 1 incrby u8 0 -256 incrby u8 0 -255
bitfield k overflow wrap set u8 0 255 incrby u8 0 1 incrby u8 0 -1 incrby u8 0 512
bitfield k overflow wrap incrby u2 10 3 overflow sat incrby u2 12 5 overflow fail incrby u2 14 7
bitfield k overflow sat set u8 0 -1 set u8 0 256 set i8 0 128 set i8 0 -129 get i8 0
bitfield k overflow fail set u8 0 -1 set u8 0 256 set i8 0 128 set i8 0 -129 get i8 0
bitfield k overflow wrap set u8 0 -1 set u8 0 257 set i8 0 128 set i8 0 -129 get i8 0
bitfield k set i64 3 9223372036854775807 incrby i64 3 1 get i64 3
bitfield k overflow sat set i64 3 9223372036854775807 incrby i64 3 1 incrby i64 3 -9223372036854775808
bitfield k overflow sat set i64 3 -9223372036854775808 incrby i64 3 -1 incrby i64 3 9223372036854775807
bitfield k overflow fail set i64 5 9223372036854775807 incrby i64 5 9223372036854775807
bitfield k set u63 1 9223372036854775807 incrby u63 1 1 incrby u63 1 -1 get u63 1
bitfield k overflow sat set u63 1 9223372036854775807 incrby u63 1 9223372036854775807
bitfield k overflow sat incrby u63 1 -9223372036854775808 incrby u63 1 -9223372036854775808
bitfield k set u8 #0 1 set u8 #1 2 get u16 0 get u8 #1 get u7 #2
bitfield k get u64 0
bitfield k get i65 0
bitfield k get u0 0
bitfield k get i0 0
bitfield k get i-1 0
bitfield k get u 0
bitfield k get "" 0
bitfield k get x8 0
bitfield k get u08 0
bitfield k get u8 -1
bitfield k get u8 x
bitfield k get u8 ""
bitfield k get u8 #
bitfield k get u8 #-1
bitfield k get u8 #x
bitfield k get u8 ##1
bitfield k get u8 4294967295
bitfield k get u8 4294967296
bitfield k get u8 #536870911
bitfield k get u8 #536870912
bitfield k get i64 #144115188075855872
bitfield k get i64 #288230376151711744
bitfield k get u8 9223372036854775807
bitfield k get u8 #9223372036854775807
bitfield k set u8 0
bitfield k set u8 0 x
bitfield k set u8 0 1.0
bitfield k set u8 0 9223372036854775808
bitfield k set x 0 y
bitfield k set u8 y z
bitfield k incrby u8 0
bitfield k incrby u8 0 ""
bitfield k overflow
bitfield k overflow nonsense
bitfield k overflow nonsense get u8 0
bitfield k overflow sat
bitfield k overflow sat overflow fail
bitfield k nonsense
bitfield k get u8 0 nonsense
bitfield k get u8 0 set u8 0
get k
bitfield new overflow fail set u2 20 9
exists new
strlen new
bitfield n set u8 1000 1
strlen n
expire n 1000
bitfield n set u8 0 1
ttl n

bitfield_ro
bitfield_ro missing
bitfield_ro missing get u8 0
set k "\x01\x02\x03"
bitfield_ro k get u8 0 get u8 #1 get i16 8
bitfield_ro k get u63 0
bitfield_ro k set u8 0 1
bitfield_ro k get u8 0 incrby u8 0 1
bitfield_ro k overflow fail get u8 0
bitfield_ro k nonsense
bitfield_ro k get u8
bitfield_ro k set u8 0
bitfield_ro missing set u8 0 1
get k
"""

HYPERLOGLOG = r"""
pfadd
pfadd k
get k
pfadd k
pfadd k a b c
get k
pfadd k a b c
pfadd k d
object encoding k
type k
expire k 1000
pfadd k e
pfcount k
get k
pfcount k
dump k
ttl k
pfadd k ""
pfadd k "" ""
pfadd k "\x00" "0123456" "01234567" "012345678"
pfcount k
get k

pfcount
pfcount missing
pfcount {t}x {t}y
pfadd {t}a 1 2 3 4
pfadd {t}b 3 4 5 6
pfcount {t}a {t}b
pfcount {t}a {t}missing {t}b {t}a
get {t}a
pfmerge
pfmerge {t}d
get {t}d
pfmerge {t}d {t}a {t}missing
get {t}d
pfcount {t}d
pfmerge {t}d {t}b {t}a
get {t}d
pfcount {t}d
pfmerge {t}a {t}a
get {t}a
pfdebug todense {t}b
pfdebug todense {t}b
pfdebug encoding {t}b
pfmerge {t}d {t}b
pfdebug encoding {t}d
get {t}d
pfmerge {t}e {t}d {t}a
get {t}e
pfcount {t}e {t}d
expire {t}e 1000
pfmerge {t}e {t}a
ttl {t}e

pfdebug
pfdebug encoding
pfdebug encoding k k
pfdebug encoding missing
pfdebug nonsense missing
pfadd k a b c
pfdebug nonsense k
pfdebug "" k
pfdebug encoding k
pfdebug ENCODING k
pfdebug decode k
pfdebug getreg k
pfdebug decode k
pfdebug encoding k
pfcount k
get k
pfselftest
pfselftest x

set s "no hll"
pfadd s a
pfcount s
pfcount s s
pfmerge s
pfmerge d{s} s
pfmerge s s
pfdebug encoding s
set n 12
pfadd n a
pfcount n
set e ""
pfadd e a

set {t}k "HYLL\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80\x7f\xff"
object encoding {t}k
pfcount {t}k
object encoding {t}k
get {t}k
set {t}k "HYLL\x01\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x00\x7f\xff"
pfcount {t}k
object encoding {t}k
set {t}k "HYLL\x01abc\x05\x00\x00\x00\x00\x00\x00\x00\x7f\xff"
pfadd {t}k x
get {t}k
pfdebug todense {t}k
getrange {t}k 0 20

# Wrong magic, encoding, length; runs that are too few, too many, cut off.
set {t}k "HYLX\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80\x7f\xff"
pfcount {t}k
set {t}k "HYLL\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80\x7f\xff"
pfcount {t}k
pfadd {t}k a
set {t}k "HYLL\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80\x7f\xff"
pfcount {t}k
set {t}k "HYLL\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
pfcount {t}k
set {t}k "HYLL\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80"
pfcount {t}k
pfadd {t}k a
pfcount {t}k {t}k
pfmerge {t}d {t}k
pfdebug todense {t}k
pfdebug getreg {t}k
pfdebug decode {t}k
set {t}k "HYLL\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80\x7f\xf0"
pfcount {t}k
pfmerge {t}d {t}k
pfmerge {t}k {t}k
exists {t}d
set {t}k "HYLL\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80\x7f\xff\x90"
pfcount {t}k
pfmerge {t}d {t}k
pfdebug todense {t}k
"""

GENERIC = r"""
copy
copy {t}a
copy {t}a {t}b
set {t}a 1
copy {t}a {t}a
copy {t}a {t}b
copy {t}a {t}b
copy {t}a {t}b REPLACE
copy {t}a {t}b replace REPLACE
copy {t}a {t}b DB
copy {t}a {t}b DB x
copy {t}a {t}b DB -1
copy {t}a {t}b DB 16
copy {t}a {t}b DB 99999999999
copy {t}a {t}b DB 1
copy {t}a {t}b DB 1
copy {t}a {t}a DB 1
copy {t}a {t}b DB 1 REPLACE
copy {t}a {t}b REPLACE DB 2
copy {t}a {t}b nonsense
copy {t}a {t}a DB 0
copy {t}a {t}a DB 0 REPLACE
copy {t}a {t}b DB 1 DB 2
copy {t}missing {t}a REPLACE
copy {t}missing {t}missing
select 1
get {t}b
expireat {t}b 4102444800
copy {t}b {t}c
expiretime {t}c

del
del k
mset a 1 b 2 c 3
del a b c d
del a a
unlink
unlink k
mset a 1 b 2 c 3
unlink a a b x
exists
exists a b c c c
touch
touch a b c c
touch missing

dump
dump k k
dump k
set k hello
dump k
set k 5
dump k
set k -300
dump k
set k 2000000000
dump k
set k 20000000000
dump k
set k 012
dump k

migrate
migrate 127.0.0.1 1 k 0
migrate 127.0.0.1 1 k 0 10
migrate 127.0.0.1 1 "" 0 10
migrate 127.0.0.1 1 "" 0 10 keys
migrate 127.0.0.1 1 "" 0 10 KEYS k k2 k
migrate 127.0.0.1 1 k 0 10 copy REPLACE
migrate 127.0.0.1 1 k 0 -10 COPY COPY AUTH secret AUTH2 user secret
migrate 127.0.0.1 1 k x 10
migrate 127.0.0.1 1 k 0 x
migrate 127.0.0.1 1 k 0 1.5
migrate 127.0.0.1 1 k 99999999999999999999 10
migrate 127.0.0.1 1 k 0 10 nonsense
migrate 127.0.0.1 1 k x x nonsense
migrate 127.0.0.1 1 k 0 10 AUTH
migrate 127.0.0.1 1 k 0 10 AUTH2 user
migrate 127.0.0.1 1 k 0 10 keys
migrate 127.0.0.1 1 k 0 10 keys k
set k v
migrate 127.0.0.1 1 k 0 10
migrate 127.0.0.1 1 "" 0 10 AUTH keys KEYS nokey k
get k

restore
restore-asking
restore-asking k 0 nonsense
restore k
restore k 0
restore k 0 x
restore k x "\x00\x05hello\x0a\x00"
restore k 0 "\x00\xc0\x05\x0a\x00$\x1b\xba\xb3\xfd\xf4)\xd6"
restore k -1 "\x00\xc0\x05\x0a\x00junkjunk"
restore k -1 x
restore k 0 "" REPLACE
restore k 0 x REPLACE nonsense
restore k 0 x IDLETIME
restore k 0 x IDLETIME x
restore k 0 x IDLETIME -1
restore k 0 x FREQ
restore k 0 x FREQ -1
restore k 0 x FREQ 256
restore k 0 x FREQ x
restore k 0 x FREQ 1 IDLETIME 1
restore k 0 x IDLETIME 1 FREQ 1
restore k 0 x ABSTTL ABSTTL
restore k 9223372036854775808 x
set k v
restore k 0 x
restore k x x
restore k 0 x REPLACE

expire
expire k
expire k 10
expire k x
expire k 10 x
expire k 10 NX XX
expire k 10 NX GT
expire k 10 NX LT
expire k 10 GT LT
expire k 10 XX GT
expire k x NX XX
expire k 10 NX NX
expire k 1.5
expire k ""
expire k 9223372036854775807
expire k 9223372036854775
expire k -9223372036854775808
expire k -9223372036854775
set k v
expire k 100000 XX
expire k 100000 GT
expire k 100000 LT
expire k 200000 LT
expire k 200000 XX GT
expire k 100000 NX
persist k
expire k 100000 NX
expire k 9223372036854775807
expire k 9223370000000000
ttl k
expire k 9223372036854775
pexpire k 9223372036854775807
pexpire k 9223370000000000000
pexpireat k 9223372036854775807
pexpiretime k
expireat k 9223372036854775807
expireat k 9223372036854775
expiretime k
pexpireat k 4102444800999
expiretime k
pexpiretime k
expireat k 4102444800
expiretime k
expireat k 4102444800 GT
expireat k 4102444800 LT
expireat k 4102444801 GT
expireat k 0
exists k
set k v
pexpire k 0
exists k
set k v
expire k -1 GT
expire k -1 XX
expire k -1 LT
exists k
pexpire
pexpire k
pexpire k x
pexpireat
pexpireat k
pexpireat k x
expireat
expireat k
expireat k x
expireat k 10 foo
pexpire k 10 foo
pexpireat k 10 "f\r\noo"

ttl
ttl k k
ttl k
pttl
pttl k
expiretime
expiretime k
pexpiretime
pexpiretime k k
pexpiretime k
persist
persist k
set k v
ttl k
pttl k
expiretime k
pexpiretime k
persist k

keys
keys a b
keys *
mset abc 1 abd 2 xyz 3
keys ab*
keys a?c
keys a[bc]c
keys [^a]*
keys nothing
keys "a\\bc"

object
object encoding
object encoding a b
object encoding k
object nonsense
object nonsense k
object freq k
object idletime k
object refcount k
set k v
object encoding k
object freq k
object freq
object idletime
object refcount
object help
object help x
object refcount k
set k "this is a string longer than forty-four characters."
object encoding k
set k 123456789012345678901234567890
object encoding k

set k v
move
move k
move k x
move k 0
move k -1
move k 16
move k 99999999999
move missing 1
move missing 0
move k 1
move k 1
exists k
set k w
move k 1
select 1
get k

rename
rename {t}a
rename {t}a {t}b {t}c
rename {t}a {t}b
rename {t}a {t}a
renamenx {t}a {t}b
renamenx {t}a {t}a
set {t}a 1
rename {t}a {t}a
renamenx {t}a {t}a
rename {t}a {t}b
get {t}b
set {t}a 2
renamenx {t}a {t}b
renamenx {t}a {t}c
get {t}c
expireat {t}c 4102444800
set {t}d 1
rename {t}c {t}d
expiretime {t}d
renamenx

randomkey x
randomkey
set k v
randomkey

scan
scan x
scan -1
scan 1.5
scan ""
scan 99999999999999999999
scan 0 x
scan 0 COUNT
scan 0 COUNT 0
scan 0 COUNT -1
scan 0 COUNT x
scan 0 COUNT 10
scan 0 MATCH
scan 0 MATCH *
scan 0 TYPE
scan 0 TYPE string
scan 0 TYPE nonsense
scan 0 TYPE hash
scan 0 NOVALUES
scan 0 COUNT 10 MATCH x* TYPE string
set k v
scan 0
scan 0 TYPE string
scan 0 TYPE STRING
scan 0 TYPE list
scan 0 MATCH k COUNT 100 MATCH x
scan 0 COUNT 99999999999999999999

type
type k k
type k
set k v
type k
"""

CONNECTION = r"""
ping
ping a
ping a b
ping ""
ping "\r\n"
echo
echo a
echo a b
echo ""

select
select 0 1
select 1
select 15
select 16
select -1
select x
select ""
select 1.0
select 2147483647
select 2147483648
select -2147483649
select 9223372036854775808
select " 1"
swapdb
swapdb 0
swapdb 0 1 2
swapdb 0 1
swapdb 1 1
swapdb x 1
swapdb 0 x
swapdb -1 0
swapdb 0 16
swapdb 16 0
swapdb 99999999999 0
swapdb 0 99999999999
swapdb 0 ""

auth
auth x
auth a b c
auth default x
auth nobody x
auth "" ""
auth default ""
auth Default x

hello x
hello 1
hello 4
hello ""
hello 2.0
hello 9223372036854775808
hello 3 x
hello 2 AUTH
hello 2 AUTH default
hello 2 AUTH default x
hello 2 AUTH nobody x
hello 2 SETNAME
hello 2 SETNAME "a b"
hello 2 SETNAME me
client getname
hello 2 SETNAME a SETNAME "b c"
hello 2 SETNAME c x
hello 2 SETNAME d AUTH nobody x
hello 3 SETNAME e
client getname
hello 2
hello
hello 5 SETNAME z
client getname
reset
client getname
hello
hello 3 "o\r\np"

reset x
reset
quit x

quit
ping

client
client nonsense
client ""
client help x
client id x
client getname x
client getname
client setname
client setname a b
client setname me
client getname
client setname ""
client getname
client setname "a b"
client setname "a\nb"
client setname "~!"
client getname
client info x
client list x
client list TYPE
client list TYPE x
client list TYPE normal x
client list TYPE pubsub
client list TYPE replica
client list TYPE slave
client list TYPE master
client list ID
client list ID x
client list ID 99999999999
client list ID 99999999999 x
client list ID 0
client list ID -1
client list ID 99999999999999999999
client getredir
client getredir x
client unpause
client unpause x
client no-evict
client no-evict on
client no-evict off
client no-evict x
client no-evict on x
client reply
client reply x
client reply ON
client reply on x
client trackinginfo
client trackinginfo x
client caching
client caching x
client caching yes
client caching no
client tracking
client tracking x
client tracking on x
client tracking on prefix
client tracking on redirect
client tracking on redirect x
client tracking on redirect 0
client tracking on redirect -1
client tracking on redirect 99999999999
client tracking on redirect 99999999999999999999
client tracking off x
client tracking off prefix a
client tracking off
client tracking on prefix a
client tracking on optin optout
client tracking on bcast optin
client tracking on bcast optout
client tracking on bcast prefix a prefix ab
client tracking on bcast prefix ab prefix a
client tracking on bcast prefix "" prefix a
client trackinginfo
client getredir
client tracking x bcast

client TRACKING On OPTIN NoLoop
client trackinginfo
client getredir
client caching no
client caching x
client caching yes
client trackinginfo
get k
client trackinginfo
client caching yes
nonsense
client trackinginfo
client caching yes
multi
get k
exec
client trackinginfo
client tracking on optout
client tracking on bcast
client tracking on
client trackinginfo
client tracking on optout
client caching yes
client caching no
client trackinginfo
client tracking off
client tracking off
client caching yes
client trackinginfo

client tracking on bcast prefix b prefix a prefix cc
client trackinginfo
client caching yes
client tracking on bcast prefix c
client tracking on bcast prefix ccc
client tracking on bcast prefix a
client tracking on
client tracking on bcast prefix d noloop
client trackinginfo
set d 1
set x 1
reset
client trackinginfo

client tracking on bcast
client tracking on bcast
client trackinginfo
client tracking on bcast prefix a

client reply OFF
client setname unheard
echo unheard
client reply ON
client getname
client reply SKIP
client setname unheard2
client getname
client reply SKIP
client reply ON
ping
client id
client info
client list
client list TYPE normal
client help

client kill
client kill x
client kill 1.2.3.4:5
client kill ID
client kill ID x
client kill ID 0
client kill ID -1
client kill ID 99999999999
client kill ID 99999999999999999999
client kill TYPE
client kill TYPE x
client kill TYPE master
client kill TYPE replica
client kill TYPE slave
client kill TYPE pubsub
client kill ADDR
client kill ADDR x
client kill ADDR 1.2.3.4:5
client kill LADDR x
client kill USER
client kill USER nobody
client kill SKIPME
client kill SKIPME x
client kill SKIPME yes ID 99999999999
client kill ID 99999999999 SKIPME
client kill ID 99999999999 x
client kill ID 99999999999 x y
client kill x y
client kill x y z
client kill x ID 5
client kill ID x TYPE x
client kill TYPE x ID x
client kill TYPE x ID
client kill ID 99999999999 TYPE
client kill ADDR 1.2.3.4:5 LADDR 1.2.3.4:6 ID 99999999999 TYPE normal USER default SKIPME no

client pause
client pause x
client pause -1
client pause 0
client pause 0 WRITE
client pause 0 ALL
client pause 0 x
client pause x x
client pause 0 WRITE x
client pause 9223372036854775807
client pause 9223372036854775808
client pause 1.5
client unblock
client unblock x
client unblock 99999999999
client unblock 99999999999 TIMEOUT
client unblock 99999999999 ERROR
client unblock 99999999999 x
client unblock x x
client unblock 99999999999 ERROR x
client unblock -1
client unblock 99999999999999999999
"""

SERVER = r"""
command x
command nonsense
command count x
command count 1 2
command docs nothing
command docs nothing nothing
command info nothing
command info nothing get|x
command list x
command list FILTERBY
command list FILTERBY x
command list FILTERBY x y
command list FILTERBY MODULE
command list FILTERBY MODULE x
command list FILTERBY MODULE x y
command list FILTERBY ACLCAT nothing
command list FILTERBY PATTERN nothing*
command list FILTERBY PATTERN decr*
command list FILTERBY PATTERN DECR*
command list filterby pattern setr?nge
command list x PATTERN decr*
command getkeys
command getkeys x
command getkeys get
command getkeys get k
command getkeys GET k
command getkeys get k x
command getkeys ping x
command getkeys nonsense x
command getkeys object encoding k
command getkeys object nonsense k
command getkeys mset a 1 b 2
command getkeys mset a 1 b
command getkeysandflags
command getkeysandflags x
command getkeysandflags get
command help
command help x

config
config nonsense
config help
config help x
config get
config set
config set maxmemory
config set nonsense 1
config set maxmemory x
config set maxmemory 1 nonsense 2
config set maxmemory 1 maxmemory 2
config set maxmemory 1 x
config set port x
config get nonsense
config get nonsense no*nsense
config get maxmemory-samples
config get maxmemory-samples MAXMEMORY-SAMPLES
config get latency-tracking
config get latency-tracking-info-percentiles
config set latency-tracking-info-percentiles "50 75"
config get latency-tracking-info-percentiles
config set latency-tracking-info-percentiles ""
config get latency-tracking-info-percentiles
config set latency-tracking-info-percentiles "50 x"
config set latency-tracking-info-percentiles "101"
config set latency-tracking-info-percentiles "-1"
config set latency-tracking-info-percentiles "0 100"
config get latency-tracking-info-percentiles
config set latency-tracking-info-percentiles "50 99 99.9"
config set latency-tracking x
config set latency-tracking no
config set latency-tracking yes
config set slowlog-max-len -1
config set slowlog-max-len x
config set hz x
config set maxmemory-policy allkeys-lru
config set maxmemory-policy noeviction
config set lfu-log-factor -1
config set lfu-decay-time -1
config set maxmemory-samples 0
config set maxmemory-samples 65
config set maxmemory-samples 5
config set active-expire-effort 0
config set active-expire-effort 11
config set timeout -1
config set maxclients 0
config set slowlog-log-slower-than x
config set latency-monitor-threshold -1
config set proto-max-bulk-len 1
config set appendonly maybe
config resetstat x
config resetstat
config rewrite x

dbsize x
dbsize
set k v
dbsize
flushdb x
flushdb SYNC x
flushdb SYNC
dbsize
flushdb ASYNC
flushdb async
flushall x
flushall SYNC ASYNC
flushall SYNC
flushall ASYNC
flushall

info nothing
info nothing nonsense
info ""
info keyspace
set k v
set l v PX 100000
select 3
set k v
info keyspace
info KEYSPACE modules nothing
info cluster cluster
info modules
role
time

latency
latency nonsense
latency help x
latency latest
latency latest x
latency history
latency history nothing
latency history a b
latency reset
latency reset nothing
latency reset a b c
latency graph
latency graph nothing
latency graph a b
latency graph "a\r\nb"
latency doctor x
latency histogram nothing
latency histogram nothing get|x
latency histogram
latency histogram nothing nonsense
latency doctor
latency help

cluster
cluster nonsense
asking
asking a
readonly
readonly a
readwrite
readwrite a
cluster addslots
cluster addslots a
cluster addslots a b c
cluster addslotsrange
cluster addslotsrange a
cluster addslotsrange a b c
cluster bumpepoch
cluster bumpepoch a
cluster bumpepoch a b c
cluster count-failure-reports
cluster count-failure-reports a
cluster count-failure-reports a b c
cluster countkeysinslot
cluster countkeysinslot a
cluster countkeysinslot a b c
cluster delslots
cluster delslots a
cluster delslots a b c
cluster delslotsrange
cluster delslotsrange a
cluster delslotsrange a b c
cluster failover
cluster failover a
cluster failover a b c
cluster flushslots
cluster flushslots a
cluster flushslots a b c
cluster forget
cluster forget a
cluster forget a b c
cluster getkeysinslot
cluster getkeysinslot a
cluster getkeysinslot a b c
cluster help
cluster help a
cluster help a b c
cluster info
cluster info a
cluster info a b c
cluster keyslot
cluster keyslot a
cluster keyslot a b c
cluster links
cluster links a
cluster links a b c
cluster meet
cluster meet a
cluster meet a b c
cluster myid
cluster myid a
cluster myid a b c
cluster nodes
cluster nodes a
cluster nodes a b c
cluster replicas
cluster replicas a
cluster replicas a b c
cluster replicate
cluster replicate a
cluster replicate a b c
cluster reset
cluster reset a
cluster reset a b c
cluster saveconfig
cluster saveconfig a
cluster saveconfig a b c
cluster set-config-epoch
cluster set-config-epoch a
cluster set-config-epoch a b c
cluster setslot
cluster setslot a
cluster setslot a b c
cluster shards
cluster shards a
cluster shards a b c
cluster slaves
cluster slaves a
cluster slaves a b c
cluster slots
cluster slots a
cluster slots a b c
cluster keyslot k
cluster slots
cluster addslots 1
module
module nonsense
module list
module list x
module load
module load x
module loadex
module loadex x
module unload
module unload x
module unload x y
module help
module help x
multi
cluster info
readonly
exec

lolwut version
lolwut version x
lolwut version 5 x
lolwut version 6 1 x
lolwut version 99999999999
lolwut version 99999999999999999999

memory
memory nonsense
memory help x
memory usage
memory usage k
memory usage k x
memory usage k SAMPLES
memory usage k SAMPLES x
memory usage k SAMPLES -1
memory usage k SAMPLES 0 x
memory doctor x
memory malloc-stats x
memory stats
memory stats x
memory purge x
memory purge
set k v
memory usage k x
memory usage k SAMPLES 0
memory usage k SAMPLES 5
memory usage k SAMPLES -1
memory usage k SAMPLES 1 SAMPLES x
memory doctor
memory malloc-stats
memory help

replconf
replconf capa
replconf capa eof capa psync2
replconf x y
replconf capa eof x
replconf listening-port x
replconf listening-port 6380 ip-address 10.0.0.1
replconf rdb-only x
replconf rdb-only 2
replconf rdb-only 1
replconf rdb-filter-only functions
replconf rdb-filter-only other

failover
failover abort
failover to
failover timeout 0
failover timeout x
replicaof no one
replicaof no
replicaof 127.0.0.1 x
replicaof 127.0.0.1 65536
slaveof NO ONE
slaveof 127.0.0.1 -1

role
role x
slowlog
slowlog nonsense
slowlog help x
slowlog reset x
slowlog reset
slowlog len x
slowlog len
slowlog get x
slowlog get -2
slowlog get 1 2
slowlog get 0
slowlog get 9223372036854775808
slowlog get
slowlog help

time x
monitor x
shutdown x
shutdown SAVE NOSAVE
shutdown NOW x
shutdown ABORT
shutdown ABORT x
shutdown ABORT NOSAVE
shutdown NOSAVE ABORT
shutdown NOW ABORT
shutdown FORCE ABORT

debug
debug nonsense
debug help
debug help x
debug sleep
debug sleep 0
debug sleep x
debug sleep 0 1
debug set-disable-deny-scripts 1
debug set-disable-deny-scripts 0
debug set-active-expire
debug set-active-expire 1
debug set-active-expire x
debug set-active-expire 1
debug set-active-expire 1
debug object
debug object missing
debug digest
debug digest x
set k v
debug digest
debug digest-value k missing
set k 5
debug digest
debug digest-value
debug digest-value missing
debug stringmatch-len
debug stringmatch-len a* abc
debug stringmatch-len a* xbc
debug stringmatch-len a*
debug stringmatch-len a b c
debug quicklist-packed-threshold
debug quicklist-packed-threshold 100
debug quicklist-packed-threshold 0
debug quicklist-packed-threshold x
debug quicklist-packed-threshold 5gb
debug quicklist-packed-threshold 100b
debug jmap x
debug object k x
debug error "LOADING not yet"
debug error "two\r\nlines"
debug populate x
debug populate -1
debug populate 1 p -1
debug populate 0
debug protocol
debug protocol x
debug protocol string
debug protocol integer
debug protocol double
debug protocol null
debug protocol array
debug protocol set
debug protocol map
debug protocol attrib
debug protocol bignum
debug protocol true
debug protocol false
debug protocol verbatim

nonsense
nonsense a b c
"" a
"a\r\nb" "c\r\nd"
"get\x00" k
"averylongnameaverylongnameaverylongnameaverylongnameaverylongnameaverylongnameaverylongnameaverylongnameaverylongnameaverylongnameaverylongname" x
get| k
client|list
config|get x
"""

LFU = r"""
object freq missing
object idletime missing
set k v
object idletime k
object freq k
restore k 0 "\x00\xc0\x05\x0a\x00junkjunk" REPLACE FREQ 300
restore k 0 x REPLACE FREQ 255
restore k 0 x REPLACE IDLETIME 5
config get maxmemory-policy
"""

# Before and after authentication; the password is "secret".
HASH = r"""
hset
hset h
hset h a
hset h a 1
hset h a 1 b
hset h a 2 b 3
hset h a 2 b 3 c
object encoding h
hget h a
hget h nothing
hget nothing a
hget h
hget h a b
hset h "" "" "bin\x00\r\n" "\xff\x00"
hget h ""
hget h "bin\x00\r\n"
hgetall h
hkeys h
hvals h
hlen h
type h
get h
strlen h
dump h
debug digest-value missing

hset s a 1
set s v
hset s a 1
hsetnx s a 1
hget s a
hmget s a
hgetall s
hdel s a
hexists s a
hlen s
hkeys s
hvals s
hincrby s a 1
hincrbyfloat s a 1
hstrlen s a
hrandfield s
hrandfield s 1
hscan s 0
hscan s x
hmset s a 1
hincrby s a x
hincrbyfloat s a x
hset s a 1 b
hrandfield s x
hrandfield s 1 x

hmset
hmset h a
hmset h a 1
hmset h a 1 b
hmset h a 1 b 2
hmset h a 3 a 4
hgetall h
hmget
hmget h
hmget h a
hmget h a b x a
hmget nothing a b
hget h a

hsetnx
hsetnx h a
hsetnx h a 1
hsetnx h a 2
hsetnx h b ""
hsetnx h a 1 2
hgetall h

hset h a 1 b 2 c 3 d 4
hdel
hdel h
hdel h x
hdel h a a b
hgetall h
hdel h c d e
exists h
hdel h a
hlen h
hlen
hlen h h
hlen nothing

hset h a 1
hexists
hexists h
hexists h a
hexists h b
hexists nothing a
hexists h a b
hstrlen
hstrlen h
hstrlen h a
hstrlen h b
hstrlen nothing a
hstrlen h a b
hset h a abcdefghij n -12345 m 9223372036854775807
hstrlen h a
hstrlen h n
hstrlen h m

hgetall
hgetall nothing
hgetall h x
hkeys
hkeys nothing
hkeys h x
hvals
hvals nothing
hvals h x

hincrby
hincrby h a
hincrby h a 1 2
hincrby h a 1
hincrby h a 9223372036854775806
hincrby h a 1
hincrby h a -1
hincrby h a x
hincrby h a ""
hincrby h a " 1"
hincrby h a 1.0
hincrby h a 9223372036854775808
hincrby h b -9223372036854775808
hincrby h b -1
hget h a
hset h t text e "" sp " 11" big 9223372036854775808 z 007
hincrby h t 1
hincrby h e 1
hincrby h sp 1
hincrby h big 1
hincrby h z 1
hgetall h

hincrbyfloat
hincrbyfloat h a
hincrbyfloat h a 1 2
hincrbyfloat h a 1.5
hincrbyfloat h a 1.5
hincrbyfloat h a -3
hincrbyfloat h a x
hincrbyfloat h a ""
hincrbyfloat h a " 1"
hincrbyfloat h a nan
hincrbyfloat h a inf
hincrbyfloat h a -inf
hincrbyfloat h a 1e400
hincrbyfloat h a 1e5000
hincrbyfloat h b 3.14159265358979323846
hincrbyfloat h b 1e3
hset h t text e "" sp " 11" i inf
hincrbyfloat h t 1
hincrbyfloat h e 1
hincrbyfloat h sp 1
hincrbyfloat h i 1
hincrbyfloat h i inf
hincrby h b 1
hmget h a b t e sp i
hset h c 10
hincrbyfloat h c 0.5
hincrbyfloat h c 0.5
hincrby h c 1

hrandfield
hrandfield nothing
hrandfield nothing 3
hrandfield nothing 3 withvalues
hset h a 1
hrandfield h
hrandfield h 1
hrandfield h 5
hrandfield h 0
hrandfield h -3
hrandfield h 1 withvalues
hrandfield h 5 WITHVALUES
hrandfield h -3 withvalues
hrandfield h 1 nothing
hrandfield h 1 withvalues more
hrandfield h x
hrandfield h 1.5
hrandfield h 9223372036854775807
hrandfield h 9223372036854775807 withvalues
hrandfield h -9223372036854775807 withvalues
hrandfield h -9223372036854775808
hrandfield h 9223372036854775808

hscan
hscan h
hscan h 0
hscan h x
hscan h -1
hscan h ""
hset h a 1 b 2 ab 3
hscan h 0
hscan h 0 match a*
hscan h 0 MATCH a* COUNT 1
hscan h 0 count 0
hscan h 0 count x
hscan h 0 count
hscan h 0 match
hscan h 0 type hash
hscan h 0 nonsense 1
hscan h 5
hscan h 18446744073709551615
hscan h 18446744073709551616
hscan nothing 0 nonsense 1

hset h{t} a 1
copy h{t} x{t}
hset x{t} b 2
hgetall h{t}
hgetall x{t}
rename x{t} h{t}
hgetall h{t}
expire h{t} 100
hset h{t} c 3
persist h{t}
move h{t} 1
select 1
hgetall h{t}
del h{t}

# Thresholds.
hset h a 1
hset h b aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
object encoding h
hset h c aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
object encoding h
hdel h c
object encoding h
hset h2 aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa 1
object encoding h2
hset h2 aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa 1
object encoding h2
hincrbyfloat h2 b 0.25
hget h2 b
"""

PASSWORD = r"""
ping
get k
get
nonsense
client
client nonsense
client id
command
debug sleep 0
echo x
auth
auth wrong
auth default wrong
auth nobody secret
auth secret x y
auth default
get k
hello
hello 3
hello x
hello 3 SETNAME
hello 3 AUTH default wrong
hello 3 AUTH nobody secret
hello 9 AUTH default secret
get k
hello 3 AUTH default secret SETNAME "a b"
auth secret
client setname me
hello 2 AUTH default wrong
client getname
auth wrong
client getname
reset
client getname
auth secret
client getname
auth default secret
get k

hello 2 AUTH default secret SETNAME me
client getname
config set requirepass secret
get k

auth secret
quit

quit
"""

# Each with the settings under which it is asked.
STREAM = r"""
xadd
xadd s
xadd s 1-1
xadd s 1-1 f
xadd s 1-1 f v g
xadd s *
xadd s * f
xadd s 1-1 f v
xadd s 1-1 f v
xadd s 1-0 f v
xadd s 1-* f v
xadd s 1-* g 12 h ""
xadd s 0-0 f v
xadd s 0-* f v
xadd s 5 f v
xadd s 5 f v
xadd s - f v
xadd s + f v
xadd s $ f v
xadd s x f v
xadd s "" f v
xadd s 1-1-1 f v
xadd s 18446744073709551616 f v
xadd s 18446744073709551615-* f v
xadd s 18446744073709551615-18446744073709551615 f v
xadd s * f v
xadd s 1-* f v
type s
object encoding s
xlen s
xlen
xlen s s
xlen none
xrange s - +
get s
set k v
xadd k * f v
xadd k nomkstream * f v
xadd none nomkstream * f v
xlen k

xadd s maxlen 2 1-1 f v
xadd s maxlen = 2 1-2 f v
xadd s maxlen ~ 2 1-3 f v
xadd s MAXLEN 2 1-4 f v
xrange s - +
xadd s maxlen -1 2-1 f v
xadd s maxlen x 2-1 f v
xadd s maxlen 2 minid 1 2-1 f v
xadd s maxlen 2 maxlen 1 2-1 f v
xadd s maxlen 2 limit 5 2-1 f v
xadd s maxlen ~ 2 limit -1 2-1 f v
xadd s maxlen ~ 2 limit x 2-1 f v
xadd s limit 5 2-1 f v
xadd s limit 0 2-1 f v
xadd s minid 2 2-2 f v
xadd s minid ~ 2 limit 10 2-3 f v
xadd s minid x 2-4 f v
xadd s minid
xadd s maxlen 0 3-1 f v
xlen s
xinfo stream s full
xtrim
xtrim s
xtrim s maxlen
xtrim s maxlen 5
xtrim s maxlen 0
xtrim s maxlen 0 x
xtrim s limit 1 2
xtrim s limit 0
xtrim none maxlen 3
xtrim none minid 3
xtrim s minid ~ 1 limit 0
xtrim s minid = 1 limit 1
set k v
xtrim k maxlen 3

xadd s 1-1 f 1
xadd s 2-1 f 2
xadd s 2-2 g 3
xadd s 3-1 f 4
xrange s
xrange s -
xrange s - +
xrange s + -
xrange s 2 2
xrange s (1-1 3
xrange s 1 (3-1
xrange s (- +
xrange s ( +
xrange s (18446744073709551615-18446744073709551615 +
xrange s - (0-0
xrange s - + count 2
xrange s - + COUNT 0
xrange s - + count -1
xrange s - + count x
xrange s - + count
xrange s - + count 1 count 3
xrange s - + x 1
xrange none - +
xrevrange s + -
xrevrange s - +
xrevrange s 2 2
xrevrange s + (2-1 count 1
xrevrange s x -
xrevrange none + -
xrevrange s
xdel s 2-1
xdel s 2-1 3-1 9-9
xdel s x
xdel s 1-1 x
xdel s
xdel none 1-1
xdel none x
xrange s - +
xinfo stream s
xinfo stream s full
set k v
xrange k - +
xrevrange k + -
xdel k 1-1

xadd s 1-1 f 1
xadd s 2-1 f 2
xadd z{s} 1-1 f 1
xread
xread streams s 0
xread streams s 1-1
xread streams s 2-1
xread streams s $
xread count 1 streams s 0
xread COUNT 0 STREAMS s 0
xread count -1 streams s 0
xread count x streams s 0
xread count streams s 0
xread streams s s 0 1
xread streams s z{s} 0 0
xread streams s none{s} 0 0
xread streams s
xread streams s s 0
xread streams
xread s 0 streams
xread streams s >
xread streams s x
xread streams s 1-*
xread block x streams s 0
xread block -1 streams s 0
xread block 0 streams s 0
xread group g c streams s 0
xread noack streams s 0
set k v
xread streams k 0

xsetid s 1-1
xadd s 2-1 f v
xsetid
xsetid s
xsetid s x
xsetid s 1-1
xsetid s 5-5
xsetid s 5-5 entriesadded 10
xsetid s 5-5 entriesadded 0
xsetid s 5-5 entriesadded -1
xsetid s 5-5 entriesadded x
xsetid s 6-6 entriesadded 10 maxdeletedid 4-4
xsetid s 6-6 maxdeletedid 7-7
xsetid s 3-3
xsetid s 6-6
xsetid s 6-6 maxdeletedid x
xsetid s 6-6 entriesadded
xsetid s 6-6 what
xinfo stream s
set k v
xsetid k 1-1

xgroup
xgroup create
xgroup create s g
xgroup create s g 0
xgroup create s g $ mkstream
xgroup create s g 0
xgroup create s h x
xgroup create s h - mkstream
xgroup create s h 0 what
xgroup create s h 0 entriesread
xgroup create s h 0 entriesread x
xgroup create s h 0 entriesread -2
xgroup create s h 0 entriesread -1
xgroup create s i 0 ENTRIESREAD 0 MKSTREAM
xgroup create s j 0 mkstream mkstream mkstream mkstream
xgroup setid s g 1-1
xgroup setid s g 1-1 entriesread 5
xgroup setid s g 1-1 entriesread 5 entriesread 6
xgroup setid s g -
xgroup setid s g $
xgroup setid s g x
xgroup setid s none 0
xgroup setid none g 0
xgroup setid s g
xgroup setid s g 0 mkstream
xgroup createconsumer s g c
xgroup createconsumer s g c
xgroup createconsumer s none c
xgroup createconsumer none g c
xgroup createconsumer s g
xgroup delconsumer s g c
xgroup delconsumer s g c
xgroup delconsumer s none c
xgroup delconsumer s g
xgroup destroy s h
xgroup destroy s h
xgroup destroy none h
xgroup destroy s
xgroup what s
xgroup help
xgroup help x
xinfo groups s
set k v
xgroup create k g 0 mkstream
xgroup setid k g 0
xgroup destroy k g
xgroup createconsumer k g c
xgroup delconsumer k g c

xadd s 1-1 f 1
xadd s 2-1 f 2
xadd s 3-1 f 3
xgroup create s g 0
xreadgroup
xreadgroup group g c streams s >
xreadgroup group g c count 1 streams s 0
xreadgroup group g d streams s 0
xadd s 4-1 f 4
xreadgroup GROUP g d COUNT 5 STREAMS s >
xreadgroup group g d streams s 0
xadd s 5-1 f 5
xreadgroup group g d noack streams s >
xreadgroup group g d streams s $
xreadgroup group none d streams s >
xreadgroup group g d streams none >
xreadgroup group g streams s >
xreadgroup noack count 1 streams s >
xreadgroup group g d streams s x
xreadgroup group g d streams s s >
xreadgroup group g d block x streams s >
xpending s g
xpending s g - +
xpending s g - + 10
xpending s g - + 10 c
xpending s g - + 10 nobody
xpending s g - + x
xpending s g x + 10
xpending s g - x 10
xpending s g (1-1 + 10
xpending s g - (4-1 2
xpending s g - + 0
xpending s g - + -1
xpending s g idle 0 - + 10
xpending s g idle 100000 - + 10
xpending s g idle x - + 10
xpending s g idle 0 - +
xpending s g idle 0 - + 10 c
xpending s g idle 0 - + 10 c x
xpending s none
xpending none g
xack s g 1-1
xack s g 1-1
xack s g 2-1 4-1 9-9
xack s g x
xack s none 1-1
xack none g x
xack s g
xpending s g
xdel s 3-1
xreadgroup group g c streams s 0
xinfo stream s
xinfo groups s
xinfo consumers s g
xinfo consumers s none
xinfo consumers none g
xinfo consumers s
xinfo groups none
xinfo groups
xinfo stream none
xinfo stream
xinfo stream s x
xinfo stream s full x
xinfo stream s full count
xinfo stream s full count x
xinfo stream s full count 1
xinfo stream s full count -1
xinfo stream s full count 1 x
xinfo what
xinfo
xinfo help
xinfo help x
set k v
xreadgroup group g c streams k >
xpending k g
xack k g 1-1
xinfo stream k
xinfo groups k
xinfo consumers k g

xadd s 1-1 f 1
xadd s 2-1 f 2
xadd s 3-1 f 3
xadd s 4-1 f 4
xgroup create s g 0
xreadgroup group g c count 3 streams s >
xclaim
xclaim s g d
xclaim s g d 0
xclaim s g d 0 1-1
xclaim s g d 0 1-1 1-1
xclaim s g d x 1-1
xclaim s g d -1 1-1
xclaim s g d 1000000 1-1
xclaim s g d 0 4-1
xclaim s g d 0 4-1 force
xclaim s g d 0 2-1 justid
xclaim s g d 0 2-1 idle 100000 retrycount 9
xclaim s g d 0 2-1 time 1000 justid
xclaim s g d 0 2-1 idle x
xclaim s g d 0 2-1 time x
xclaim s g d 0 2-1 retrycount x
xclaim s g d 0 2-1 lastid x
xclaim s g d 0 2-1 lastid 3-3
xclaim s g d 0 2-1 what
xclaim s g d 0 2-1 idle
xclaim s g d 0 9-9 force
xclaim s none d 0 1-1
xclaim none g d 0 1-1
xpending s g - + 10 d
xdel s 2-1
xclaim s g d 0 2-1
xpending s g
xautoclaim
xautoclaim s g e 0
xautoclaim s g e 0 0
xautoclaim s g e 0 (1-1 count 1
xautoclaim s g e 0 - justid
xautoclaim s g e 100000 - count 5
xautoclaim s g e x 0
xautoclaim s g e 0 x
xautoclaim s g e 0 0 count 0
xautoclaim s g e 0 0 count x
xautoclaim s g e 0 0 count 9223372036854775807
xautoclaim s g e 0 0 what
xautoclaim s none e 0 0
xautoclaim none g e 0 0
xdel s 1-1
xautoclaim s g e 0 0 count 1
xautoclaim s g e 0 0
xinfo groups s
copy s t{s}
xinfo stream t{s}
set k v
xclaim k g d 0 1-1
xautoclaim k g d 0 0
"""

GROUPS = {
    "string": (STRING, {}),
    "list": (LIST, {}),
    "bitmap": (BITMAP, {}),
    "hash": (HASH, {}),
    "hyperloglog": (HYPERLOGLOG, {}),
    "set": (SET, {}),
    "sorted-set": (SORTED_SET, {}),
    "geo": (GEO, {}),
    "stream": (STREAM, {}),
    "generic": (GENERIC, {}),
    "sort": (SORT, {}),
    "transaction": (TRANSACTION, {}),
    "blocking": (BLOCKING, {}),
    "pubsub": (PUBSUB, {}),
    "script": (SCRIPT, {}),
    "connection": (CONNECTION, {}),
    "server": (SERVER, {"slowlog-log-slower-than": "-1"}),  # on a busy machine any command may be slow
    "lfu": (LFU, {"maxmemory-policy": "allkeys-lfu"}),
    "acl": (ACL, {}),
    "password": (PASSWORD, {"requirepass": "secret"}),
}
