-- One case per line: the body of a function. script_cases.py asks a Redis what it answers.

-- Numbers.
return 10/2 .. '', 3 .. '', 2^53, 2^53+1, 9007199254740993, 1e15, 1e14, 99999999999999, 1e100, 0.1, 1/3, -1/3
return 9223372036854775807+1, 9223372036854775807*2, 1e308*10, 2^63, 2^64, -2^63, 0xff, 0xffffffff, 1e2, .5
return '10'+1, '0x10'+0, '10'*'2', 10 .. 20, '3'/2, -'2', '1e2'+0, ' 5 '+0, '0x1p4'+0
return #'abc'/2, #'abc'*2, #'abc' .. '', #'abc'+0.5, #'abc'%2, -#'abc', #{1,2,3} == 3, #{1,2,3}^2
local n = 0 for i = 1, 10 do n = n + i end return n, n / 5, n * 1e15
local t = {} for i = 1, 3 do t[#t+1] = i .. ':' end return table.concat(t, ',')
local t = {} for i = 3, 1, -1 do t[#t+1] = i end return table.concat(t, ',')
local t = {} for i = 0, 1, 0.25 do t[#t+1] = i end return table.concat(t, ',')
local t = {[1]='a', [2.0]='b', [2^53]='c'} return t[1], t[2], t[2^53], t['1']
local k for key in pairs({[2^40]=1}) do k = key end return k, k .. '', k / 2, k * 1024
return 5 % 3, -5 % 3, 5 % -3, 5.5 % 2, -5.5 % 2, 3 % 0.5, 2^-1, 7 % 7
return tonumber('10'), tonumber('0x10'), tonumber('  12  '), tonumber('1e1'), tonumber('1e'), tonumber(''), tonumber(' '), tonumber('0x')
return tonumber('inf'), tonumber('nan'), tonumber('1 2'), tonumber('5.'), tonumber('.5'), tonumber('-7'), tonumber('- 7'), tonumber('1_0')
return tonumber('ff', 16), tonumber('777', 8), tonumber('zz', 36), tonumber('12', 2), tonumber(10, 16), tonumber('8', 8), tonumber('', 10)
return tonumber('ff', 1), 1
return tonumber('ff', 37), 1
return tonumber(nil), tonumber({}), tonumber(true)
return tonumber(), 1
return tonumber('12345678901234567890'), tonumber('0xffffffffffffffff'), 1e309, -1e309
return 1 == 1.0, '1' == 1, 1 < 1.5, 2^53 == 2^53 + 1, -0 == 0
return tostring(3.0), tostring(-3), tostring(3.14159265358979), tostring(1e15), tostring(123456789012), tostring(2^31)
return string.format('%d', 3.0), string.format('%d', 3.7), string.format('%d', -3.7), string.format('%d', '12'), string.format('%d', 2^53)
return string.format('%s %s', 3.0, 1e15), string.format('%5.1f|%-5d|%05d|%+d', 3.14159, 42, 42, 42), string.format('%x %X %o', 255, 255, 8)
return string.format('%u', 5), string.format('%c%c', 65, 66), string.format('%e', 12345.678), string.format('%g', 1e20), string.format('%i', 3)
return string.format('%q', 'a"b\\c\nd\0e\r'), string.format('%q', 12)
return string.format('%5s|%-5s|%.2s', 'ab', 'ab', 'abcdef'), string.format('%%'), string.format('%s', ('x'):rep(200)):len()
return string.format('%s', 'a\0b'), string.format('%10s', ('y'):rep(150)):len(), string.format('%.20s', ('y'):rep(150))
return string.format('%d', 'x')
return string.format('%d')
return string.format('%y', 1)
return string.format('%', 1)
return string.format('%123d', 1)
return string.format('%.123d', 1)
return string.format('%------d', 1)
return string.format('%s', true), string.format('%s', nil)
return string.format()
return string.format('%99.99f', 1e308):len(), string.format('%.14g', 0.1), string.format('%.3f', 2/3)
return string.format('%d', 1e300), string.format('%d', -1e300)

-- Strings.
return string.rep('ab', 3), string.rep('x', 0), string.rep('x', -1), string.rep('', 1e9), string.rep('x', 2.9), ('a'):rep(2)
return string.sub('hello', 2, 3.7), string.sub('hello', -3), string.sub('hello', 2), string.sub('hello', 0), string.sub('hello', 4, 2), ('x'):sub(1, 1)
return string.byte('abc'), string.byte('abc', 2), string.byte('abc', 1, -1), string.byte('abc', 10), string.char(72, 105), string.char()
return string.char(256)
return string.find('hello', 'l'), string.find('hello', 'xyz'), string.find('a.b', '.', 1, true), string.find('hello', 'l+'), string.find('a', '', 10)
return string.find('hello', '(h)(.)'), string.match('key=val', '(%w+)=(%w+)'), string.match('abc', '()b()'), string.match('x', 'y')
return string.gsub('hello', 'l', 'L'), string.gsub('hello', '', '-'), string.gsub('abc', '%w', '%0%0'), string.gsub('abc', '%w', '%%'), string.gsub('hello', 'l', 'L', 1)
return string.gsub('a-b', '-', '%-'), string.gsub('a.b', '%.', '%a%b'), string.gsub('ab', 'a', '%'):byte(1, -1)
return string.gsub('a b', '%w', {a='1', b=true and 2}), string.gsub('abc', '%w', function(c) if c == 'b' then return 'X' end end)
return string.gsub('abc', '(a)', '%2')
return string.gsub('abc', 'a', true)
return string.gsub('abc', '[a', '')
return string.find('a', '%')
return string.find('a', '(a')
local t = {} for w in string.gmatch('one two', '%a+') do t[#t+1] = w end for k, v in string.gfind('a=1, b=2', '(%w+)=(%w+)') do t[#t+1] = k .. v end return t
return string.upper('aé'), string.lower('ABC'), string.reverse('abc'), string.len('a\0b'), ('%d'):format(7)
return ('x').y, ('abc'):len(), #'abc'
return string.dump == nil or true, string.find('a\0b', '\0', 1, true), string.match('a\0b', '%z')
return 'a' < 'b', 'a' < 'B', 'Z' < 'a', '' < 'a', 'a\0b' < 'a\0c'

-- Tables.
return table.getn({1,2,3}), table.maxn({1,2,[10]=3}), table.maxn({}), table.maxn({a=1}), #{1,2,3,nil}
local t = {1,2,3} table.insert(t, 4) table.insert(t, 1, 0) table.insert(t, 2.9, 'x') return t, #t
local t = {} table.insert(t, 5, 'x') return t[5], #t
local t = {1} table.insert(t, 3, 'x') return t[1], t[2], t[3]
table.insert({}) return 1
table.insert({}, 1, 2, 3) return 1
table.insert(nil, 1) return 1
local t = {1,2,3} return table.remove(t), table.remove(t, 1), t, table.remove(t, 10), table.remove(t, 0), t
return table.remove({}), #{}, table.remove({}, 1)
return table.concat({1,2.5,'x'}), table.concat({1,2,3}, ','), table.concat({1,2,3}, ',', 2), table.concat({1,2,3}, ',', 2, 3), table.concat({})
return table.concat({1,{},3})
local t = {3,1,2} table.sort(t) return t
local t = {3,1,2} table.sort(t, function(a, b) return a > b end) return t
local t = {} table.foreach({5}, function(k, v) t[#t+1] = k t[#t+1] = v end) table.foreachi({6,7}, function(i, v) t[#t+1] = i * v end) return t
return table.foreach({1}, function() return 'stop' end), table.foreachi({1}, function() return 'stop' end)
table.setn({}, 1)
return unpack({1,2,3}), unpack({1,2,3}, 2), unpack({1,2,3}, 2, 3), unpack({}, 1, 2), unpack({1,2}, 1.9)
return unpack({}, 1, 2147483647)
return unpack({}, 0, 2147483647)
return unpack({}, -2147483648, 2147483647)
return unpack({}, 1, 1e8)
return unpack(nil)
return unpack({}, 2147483647, 2147483647), unpack({}, 3, 1)
return select('#', 1, nil, nil), select(2, 'a', 'b', 'c'), select(-1, 'a', 'b')
return select(0)
return next({}), next({10}), rawget({5}, 1), rawequal('a', 'a'), rawset({}, 1, 2)[1]
return next({}, 'x')
local t = setmetatable({}, {__index = function(t, k) return k .. '!' end}) return t.a, rawget(t, 'a'), t[1]
local t = setmetatable({}, {__metatable = 'locked'}) return getmetatable(t), pcall(setmetatable, t, {})
local t = setmetatable({}, {__call = function(self, a) return a + 1 end, __tostring = function() return 'T' end}) return t(1), tostring(t)
local a = setmetatable({}, {__concat = function(x, y) return 'c' end, __add = function() return 'a' end, __lt = function() return true end, __unm = function() return 'u' end}) return a .. 'x', 1 .. a, a + 1, a < a, -a
setmetatable({}, 1)
setmetatable(1, {})
local n = 0 for i, v in ipairs({1,2,nil,4}) do n = n + v end return n
for i in ipairs(nil) do end
for i in pairs(nil) do end
local t = {} for k, v in pairs({10,20}) do t[#t+1] = k .. '=' .. v end return t

-- Mathematics.
return math.floor(3.7), math.floor(-3.7), math.ceil(3.2), math.floor(2^40), math.floor(1e300), math.abs(-3), math.max(1, 2.5), math.min(3, -1)
return math.pow(2, 10), math.mod(7, 3), math.fmod(-7, 3), math.log10(100), math.frexp(8), math.ldexp(0.5, 4), math.modf(3.7), math.modf(-3.7), math.modf(4)
return math.sqrt(16), math.exp(0), math.log(1), math.sin(0), math.cos(0), math.tan(0), math.atan2(0, 1), math.atan(0), math.acos(1), math.asin(0)
return math.cosh(0), math.sinh(0), math.tanh(0), math.deg(math.pi), math.rad(180), math.pi, math.huge, -math.huge
math.randomseed(5) return math.random(), math.random(100), math.random(5, 7), math.random(10)
math.randomseed(123456) return math.random(1000000), math.random(1000000), math.random(-10, 10), math.random(0, 0)
math.randomseed(-1) return math.random(), math.random()
return math.random(0)
return math.random(2, 1)
return math.random(1, 2, 3)
return math.fmod(1, 0) ~= math.fmod(1, 0), math.floor('3.9'), math.max('10', 9)
return math.max()
return math.floor('x')
return math.type, math.tointeger, math.ult, math.maxinteger

-- Globals and what is not there.
return type(_G), _G._G == _G, _G.string == string, rawget(_G, 'foo'), _G['table'] == table
return foo
return _G.foo
foo = 1
_G.foo = 1
rawset(_G, 'foo', 1)
string.foo = 1
string.format = nil
table.insert(_G, 1)
table.insert(string, 1)
rawset(string, 'x', 1)
setmetatable(_G, {})
setmetatable(string, nil)
getmetatable('').__index = {}
getmetatable('').foo = 1
getmetatable(_G).__index = nil
return getmetatable('').__index == string, ('x'):upper()
rawset(getmetatable(''), '__index', {})
cjson.encode = nil
bit.band = nil
math.random = nil
redis.sha1hex = nil
local n = 0 for k in pairs(bit) do n = n + 1 end for k in pairs(struct) do n = n + 1 end for k in next, redis do n = n + 0 end return n
local t = {} for k in pairs(cjson) do if k ~= 'decode_array_with_array_mt' then t[#t+1] = k end end table.sort(t) return t
local t = {} for k in pairs(math) do t[#t+1] = k end table.sort(t) return t
local t = {} for k in pairs(bit) do t[#t+1] = k end table.sort(t) return t
local t = {} for k in pairs(cmsgpack) do t[#t+1] = k end table.sort(t) return t
return string.foo, table.foo, math.foo
return print
return dofile
return loadfile
return require
return module
return package
return io
return debug
return setfenv
return getfenv
return newproxy
return xpcall(function() error('x', 0) end, function(e) return e .. '!' end)
return pcall(error, 'm'), pcall(error, 'm', 0), pcall(error), pcall(error, {1})
error('boom')
error('boom', 2)
error({1,2})
error()
return pcall(error, {err='E', x=1}), pcall(error, {err={}}) == false, pcall(function() error({err='F'}, 0) end)
return pcall(error, setmetatable({}, {__index=function() return 'z' end}))
return assert(1, 'm'), pcall(assert, false), pcall(assert, nil, 'm')
return type(nil), type(1), type('x'), type({}), type(print == nil), type(type)
return type(collectgarbage('count')), collectgarbage('restart'), collectgarbage('step', 1) ~= nil, type(gcinfo())
return collectgarbage('foo')
return redis.sha1hex(''), redis.sha1hex('abc'), redis.sha1hex(12)
return pcall(redis.sha1hex)

-- Compiling.
return loadstring('return 1 + 1')(), loadstring('return ...')(5)
return loadstring('x x')
return loadstring('return 1 +')
return loadstring('x x', '=name')
return loadstring('x x', '@file')
return type(load(function() return nil end))
local parts = {'return', ' 4', '2'} local i = 0 return load(function() i = i + 1 return parts[i] end)()
return load(function() error('reader') end)
return load(function() return {} end)
return loadstring('foo = 1')()
return loadstring('return foo')()
return pcall(loadstring, nil)

-- Coroutines.
local co = coroutine.create(function(a, b) local c = coroutine.yield(a + b) return c * 2 end) return coroutine.resume(co, 1, 2), coroutine.resume(co, 10), coroutine.status(co), coroutine.resume(co)
local f = coroutine.wrap(function() coroutine.yield(1) coroutine.yield(2) end) return f(), f(), f(), pcall(f)
local f = coroutine.wrap(function() error('inside') end) return pcall(f)
local f = coroutine.wrap(function() error({1}) end) return select('#', pcall(f))
return coroutine.running() == nil or true, coroutine.status(coroutine.create(function() end))
return coroutine.resume(coroutine.create(function() error('x') end))
return coroutine.create(1)
return coroutine.resume(1)
local co co = coroutine.create(function() return coroutine.resume(co) end) return coroutine.resume(co)

-- bit.
return bit.tobit(2^31), bit.tobit(2^32), bit.tobit(-1), bit.tobit(2.5), bit.tobit(3.5), bit.tobit(-0.5), bit.tobit('12'), bit.tobit(2^51+7), bit.tobit(1e300)
return bit.band(255, 15), bit.bor(1, 2, 4), bit.bxor(255, 15), bit.bnot(0), bit.band(-1, 2^32 - 1), bit.bxor(1, 2, 3)
return bit.lshift(1, 31), bit.lshift(1, 32), bit.rshift(-1, 28), bit.arshift(-256, 4), bit.rol(0x12345678, 8), bit.ror(0x12345678, 8), bit.bswap(0x12345678), bit.rol(1, 0), bit.ror(1, 0), bit.lshift(1, -1)
return bit.tohex(1), bit.tohex(-1), bit.tohex(255, 2), bit.tohex(255, -2), bit.tohex(1, 0), bit.tohex(0x87654321, 4), bit.tohex(65535, -2147483648), bit.tohex(1, 100), bit.tohex(1, 2^31)
return bit.band()
return bit.band(1, 'x')
return bit.tohex(1, nil)
return bit.tobit(0/0), bit.tobit(1/0)

-- struct.
return struct.pack('>i3', 1):byte(1, -1)
return struct.pack('<i4>i4bBhHlL', 1, 1, -1, 255, -2, 65535, -3, 3):byte(1, -1)
return struct.pack('q', 1)
return struct.pack('i33', 1)
return struct.pack('i1000000000000', 1)
return struct.pack('i99999999999999999999', 1)
return struct.pack('!3i4', 1)
return struct.pack('!64i4', 1):byte(1, -1)
return struct.size('!16i4di8bi8'), struct.size('Tlhb fd'), struct.size('x5'), struct.size('c10'), struct.size('!4bi3'), struct.size('')
return struct.pack('c5', 'abc')
return struct.pack('c0', 'abc'), struct.pack('c', 'abc'), struct.pack('c2', 'abc')
return struct.unpack('c0', 'abc')
return struct.unpack('bc0', '\003abc')
return struct.unpack('bc0', '\005abc')
return struct.unpack('>bc0', '\255ab')
return struct.unpack('bbc0', '\1\2ab')
return struct.unpack('dc0', struct.pack('d', 2.5) .. 'abc')
return struct.unpack('sc0', 'ab\0c')
return struct.unpack('s', 'abc')
return struct.unpack('s', 'abc\0def'), struct.unpack('ss', 'abc\0def\0')
return struct.unpack('i4', 'abc')
return struct.unpack('i4', 'abcdefgh', 5)
return struct.unpack('i4', 'abcdefgh', 6)
return struct.unpack('i4', 'abcdefgh', 0)
return struct.unpack('i4', 'abcdefgh', -1)
return struct.unpack('i4', 'abcdefgh', 100)
return struct.unpack('', 'abcdefgh', 100)
return struct.unpack('c2147483647', 'abc')
return struct.unpack('i4c0', '\255\255\255\127abc')
return struct.unpack('i4c0', '\255\255\255\255abc')
return struct.size('s')
return struct.size('c0')
return struct.size('c2147483647c2147483647'), struct.size('c2147483640c7c1')
return #struct.pack('!8bi8', 1, 2), #struct.pack('<!8bxi2', 1, 2), #struct.pack('!bd', 1, 2)
return struct.pack('b', 300):byte(), struct.pack('i4', -1):byte(1, -1)
return struct.pack('I4', 4294967296 + 5):byte(1, -1)
return struct.unpack('I8', '\255\255\255\255\255\255\255\255'), struct.unpack('i8', '\255\255\255\255\255\255\255\255'), struct.unpack('>i2', '\255\254'), struct.unpack('>I2', '\255\254'), struct.unpack('b', '\200'), struct.unpack('B', '\200')
return struct.pack('i16', -2):byte(1, -1)
return struct.pack('i4')
return struct.pack('i4', 'x')
return struct.pack('bs', 1)
return struct.pack('s', 'a\0b'):byte(1, -1)
return struct.unpack('i2147483648', 'x')
return struct.pack('i0', 1)
return struct.size('!0i')
return struct.unpack('=i4', 'aaaa')
return struct.unpack('f', '\0\0\128\63'), struct.unpack('>d', '\63\240\0\0\0\0\0\0'), struct.unpack('>f', '\63\128\0\0')
return struct.pack('>I2I2', 1, 2) == '\0\1\0\2', struct.pack('>d', 1.5):byte(1, -1)
return struct.pack('>f', 1.5):byte(1, -1)
return struct.pack('i1', 1.9):byte(), struct.pack('i1', -1.9):byte()
return struct.unpack('i16', ('\255'):rep(16))
return struct.pack(), 1
return struct.unpack('i')
return struct.unpack('bxb', 'a\0b'), struct.pack('bxb', 1, 2):byte(1, -1)

-- cmsgpack.
return cmsgpack.pack()
return cmsgpack.pack({}, {1,2}, {a=1}, {[1.5]=1})
return cmsgpack.pack(1, -1, 127, 128, 255, 256, 65535, 65536, 4294967295, 4294967296, 2^53, 2^63, 2^64, -32, -33, -128, -129, -32768, -32769, -2147483648, -2147483649, -2^63)
return cmsgpack.pack(1.5, 0.1, 1/0, 0/0, -0, 1e300)
return cmsgpack.pack(nil, true, false, 'abc', ('x'):rep(31), ('x'):rep(32), ('x'):rep(255), ('x'):rep(256)), #cmsgpack.pack(('x'):rep(65536))
return cmsgpack.pack(function() end), cmsgpack.pack(cjson.null)
local t = {} local u = t for i = 1, 20 do u[1] = {} u = u[1] end return cmsgpack.pack(t)
local t = {} local u = t for i = 1, 20 do u.a = {} u = u.a end return cmsgpack.pack(t)
local t = {} for i = 1, 20 do t[i] = i end return cmsgpack.pack(t)
local t = {} for i = 1, 70000 do t[i] = 1 end return #cmsgpack.pack(t), cmsgpack.unpack(cmsgpack.pack(t))[70000]
return cmsgpack.unpack('\147\1\2\3')
return cmsgpack.unpack('\1\2\3')
return cmsgpack.unpack('\193')
return cmsgpack.unpack('')
return cmsgpack.unpack(5)
return cmsgpack.unpack('\148\1')
return cmsgpack.unpack('\221\255\255\255\255')
return cmsgpack.unpack('\223\255\255\255\255')
return cmsgpack.unpack('\219\255\255\255\255ab')
return cmsgpack.unpack('\220')
return cmsgpack.unpack('\207\255\255\255\255\255\255\255\255\211\255\255\255\255\255\255\255\255')
return cmsgpack.unpack('\204\255\205\255\255\206\255\255\255\255\208\128\209\128\0\210\128\0\0\0\224\255')
return cmsgpack.unpack('\202\63\128\0\0\203\63\240\0\0\0\0\0\0\192\194\195\160\161x\217\2ab\218\0\1c\219\0\0\0\1d')
return cmsgpack.unpack_one('\1\2\3')
return cmsgpack.unpack_one('\1\2\3', 2)
return cmsgpack.unpack_one('\1\2\3', 3)
return cmsgpack.unpack_one('\1\2\3', 4)
return cmsgpack.unpack_one('\1\2\3', -1)
return cmsgpack.unpack_one('\1\2\3', 2147483647)
return cmsgpack.unpack_limit('\1\2\3', 2)
return cmsgpack.unpack_limit('\1\2\3', 2, 1)
return cmsgpack.unpack_limit('\1\2\3', 2, 2)
return cmsgpack.unpack_limit('\1\2\3', 0)
return cmsgpack.unpack_limit('\1\2\3', 0, 1)
return cmsgpack.unpack_limit('\1\2\3', -2)
return cmsgpack.unpack_limit('\1\2\3')
return type(cmsgpack.unpack(('\145'):rep(3000) .. '\1'))
return cmsgpack.unpack('\129\192\1')
return cmsgpack.unpack('\129\203\127\248\0\0\0\0\0\0\1')
return cmsgpack.unpack('\196\2ab')
return cmsgpack.unpack('\199\2\1ab')
return cmsgpack.unpack('\212\1a')
return cmsgpack.pack({1,2,nil,4})
return cmsgpack.pack({[0]=1}), cmsgpack.pack({[-1]=1}), cmsgpack.pack({['1']=1}), cmsgpack.pack({[2]=1})
return cmsgpack.unpack('\130\161a\1\1\161b').a, cmsgpack.unpack('\130\161a\1\1\161b')[1], cmsgpack.unpack('\222\0\1\161a\1').a, cmsgpack.unpack('\223\0\0\0\1\161a\1').a

-- cjson.
return cjson.encode()
return cjson.encode(1, 2)
return cjson.encode(function() end)
return cjson.encode({[function() end]=1})
return cjson.encode({[true]=1})
return cjson.encode(0/0)
return cjson.encode({1/0})
return cjson.encode({[1]=1,[1000]=2})
return cjson.encode({[1]=1,[11]=2})
return cjson.encode({[1]=1,[10]=2})
return cjson.encode({[1.5]=1})
return cjson.encode({[1/0]=1})
return cjson.encode({}), cjson.encode({{},{1},{a={}}})
return cjson.encode('\0\1\8\9\10\11\12\13\31 "/\\\127\128\255é')
return cjson.encode(cjson.null), cjson.encode(nil), cjson.encode(true), cjson.encode(false), cjson.encode(-0), cjson.encode(1e15), cjson.encode(0.1), cjson.encode(2^53), cjson.encode(100), cjson.encode(1e300), cjson.encode(#'abc')
return cjson.encode(coroutine.create(function() end))
local t = {} local u = t for i = 1, 1001 do u[1] = {} u = u[1] end return cjson.encode(t)
local t = {} local u = t for i = 1, 999 do u[1] = {} u = u[1] end return #cjson.encode(t)
local t = {} local u = t for i = 1, 1000 do u[1] = {} u = u[1] end return #cjson.encode(t)
local t = {} t[1] = t return cjson.encode(t)
return #cjson.encode(cjson.decode(('['):rep(1000) .. (']'):rep(1000)))
return cjson.decode(('['):rep(1001) .. (']'):rep(1001))
return cjson.decode(('{"a":'):rep(1001))
return cjson.decode()
return cjson.decode(1), cjson.decode('"x"'), cjson.decode('true'), cjson.decode(' false ')
return cjson.decode(nil)
return cjson.decode({})
return cjson.decode('')
return cjson.decode(' ')
return cjson.decode('[1,]')
return cjson.decode('[1 2]')
return cjson.decode('[1')
return cjson.decode('[,1]')
return cjson.decode('{')
return cjson.decode('{1:2}')
return cjson.decode('{"a" 2}')
return cjson.decode('{"a":2')
return cjson.decode('{"a":2 "b"')
return cjson.decode('{"a":}')
return cjson.decode('{"a":1,}')
return cjson.decode('{,}')
return cjson.decode('1 2')
return cjson.decode('truex')
return cjson.decode('tru')
return cjson.decode('x')
return cjson.decode('"abc')
return cjson.decode('"a\0c"')
return cjson.decode('"a\\qc"')
return cjson.decode('"a\\')
return cjson.decode('"a\\u12"')
return cjson.decode('"\\uD834\\uDD1E"')
return cjson.decode('"\\uD834"')
return cjson.decode('"\\uD834\\u0041"')
return cjson.decode('"\\uDD1E"')
return cjson.decode('"\\u0000\\u0041\\u00e9\\u20AC\\n\\/\\b\\f\\r\\t\\\\\\""')
return cjson.decode('"a\nb\\"c"'), cjson.decode('""'), cjson.decode('"\\n"')
return cjson.decode('0x10'), cjson.decode('+1'), cjson.decode('-1'), cjson.decode('012'), cjson.decode('1.'), cjson.decode('1e5'), cjson.decode('1E-2')
return cjson.decode('-')
return cjson.decode('-x')
return cjson.decode('.5')
return cjson.decode('1e')
return cjson.decode('nan') ~= cjson.decode('nan'), cjson.decode('NaN') ~= 0, cjson.decode('inf'), cjson.decode('Infinity'), cjson.decode('-Infinity')
return cjson.decode('infx')
return cjson.decode('12345678901234567890'), cjson.decode('3.0'), cjson.decode('[3, 3.5]')
return cjson.decode('null') == cjson.null, cjson.decode('[1,null,3]')[2] == cjson.null, type(cjson.null), tostring(cjson.null) ~= nil
return cjson.decode('\0001')
return cjson.decode('1\0')
return cjson.decode('12\0x'), cjson.decode('[1]\0[')
return cjson.decode('\239\187\1911')
return cjson.decode('{"a":1,"a":2}').a, cjson.decode('{"":1}')['']
return cjson.decode('\11 1')
return cjson.decode('[]]')
return cjson.decode('}')
return cjson.decode(':')
return cjson.decode('[1,2,{"a":[true,false,{}]}]')[3].a[1]
local c = cjson.new() return c.encode_sparse_array()
local c = cjson.new() return c.encode_sparse_array(true, 1, 2)
local c = cjson.new() return c.encode_sparse_array(true, -1, 2)
local c = cjson.new() return c.encode_sparse_array(1)
local c = cjson.new() return c.encode_sparse_array(true, 1, 2, 3)
local c = cjson.new() c.encode_sparse_array(false, 0) return #c.encode({[1]=1,[1000]=2})
local c = cjson.new() c.encode_sparse_array(true) return #c.encode({[1]=1,[1000]=2})
local c = cjson.new() return c.encode_max_depth(), c.encode_max_depth(5), c.decode_max_depth(), c.decode_max_depth(7)
local c = cjson.new() return c.encode_max_depth(0)
local c = cjson.new() return c.encode_max_depth('x')
local c = cjson.new() return c.encode_max_depth(1, 2)
local c = cjson.new() return c.encode_max_depth(2147483648)
local c = cjson.new() return c.encode_number_precision(), c.encode_number_precision(3), c.encode(0.123456)
local c = cjson.new() return c.encode_number_precision(15)
local c = cjson.new() return c.encode_keep_buffer(), c.encode_keep_buffer(false), c.encode_keep_buffer('on')
local c = cjson.new() return c.encode_keep_buffer('x')
local c = cjson.new() return c.encode_keep_buffer({})
local c = cjson.new() return c.encode_invalid_numbers(), c.encode_invalid_numbers(true), c.encode({0/0, 1/0, -1/0}), c.encode_invalid_numbers('null'), c.encode({0/0, 1/0}), c.encode_invalid_numbers('off')
local c = cjson.new() return c.encode_invalid_numbers('foo')
local c = cjson.new() return c.decode_invalid_numbers(), c.decode_invalid_numbers(false), c.decode('0.5'), c.decode('1.e5'), c.decode('-0')
local c = cjson.new() c.decode_invalid_numbers(false) return c.decode('nan')
local c = cjson.new() c.decode_invalid_numbers(false) return c.decode('0x10')
local c = cjson.new() c.decode_invalid_numbers(false) return c.decode('012')
local c = cjson.new() c.decode_invalid_numbers(false) return c.decode('+1')
local c = cjson.new() c.decode_invalid_numbers(false) return c.decode('-inf')
local c = cjson.new() return c.decode_invalid_numbers('null')
local c = cjson.new() c.decode_max_depth(2) return c.decode('[[[]]]')
local c = cjson.new() c.encode_max_depth(2) return c.encode({{1}}), pcall(c.encode, {{{}}})
local c = cjson.new() c.x = 1 return c.x, c.encode({1}), cjson.new(1)._VERSION

-- The table arg.
local function f(a, ...) return a, arg.n, arg[1], arg[3] end return f(1, 2, nil, 4, nil)
local function f(...) return arg.n, #arg end return f()
local function f(...) local arg = arg or {...} return arg.n, #arg end local function g(...) return arg, ... end return g(f(1, 2))
local function f(...) return function() return arg[1] end end return f('outer')()
local function f(...) local function g(...) return ... end return g(arg[2]) end return f(1, 2)
local function f(...) local function g(...) return arg[1] end return g('in'), arg[1] end return f('out')
local function f(...) if true then for i = 1, 2 do end end repeat until true return 'x'..arg[1] end return f(1)
local function f(... --[[ ) end ]] ) local s = 'end ...' .. [=[ ]] end ... ]=] return s, arg.n end return f(1)
local select, t = 1, {} function t:f(...) (t).n = arg.n end t:f(1, 2) return t.n
for _, arg in ipairs({}) do end local function f(...) return unpack(arg) end return f(1, 2)
return pcall(loadstring('local function f(...) -- end it\'s\n\nerror(arg[1]) end f("x")', '=s'))

-- Unknown escapes.
return '\.\-\d\%\/', "\q\"\\q", '\xZ\x4', '\u0041', [[\q]], '\65\n'

-- goto as a name.
local goto = 1 local t = {goto = goto + 1} return goto, t.goto, t['goto'], '::'
local t = {} function t:goto(n) return n end return t:goto(3)

-- Empty matches.
return ('abc'):gsub('b*', 'x')
return ('abc'):gsub('.*', '[%0]')
return ('a b'):gsub('%w*', function(w) return #w end)
return ('ab'):gsub('()(a?)', '%1%2', 2)
return ('aaa'):gsub('^a', 'x'), ('aaa'):gsub('^a', 'x', 0), ('aaa'):gsub('a', 1.5), (''):gsub('', '%1x')
return ('a=1'):gsub('(%w)=(%w)', {a = 'x'}), ('a=1'):gsub('(%w)=(%w)', function(k, v) return v .. k end)
return ('a'):gsub('a', {a = {}})
return ('one two'):gsub('%f[%w]%w', string.upper), #('a'):rep(2000):gsub('(a)', '%1%1')
local t = {} for w in ('a,,b'):gmatch('[^,]*') do t[#t+1] = '<' .. w .. '>' end return t
local t = {} for at, w in ('^a^b'):gmatch('^()(%a)') do t[#t+1] = at .. w end return t
local f = string.gmatch(12, '.') return f(), f(), f(), select('#', f())
for w in ('a'):gmatch('[a') do end
