# effect: the codec of effects and their application to a store.
noinst_LIBRARIES += src/effect/libeffect.a
EFFECT_LIBS = src/effect/libeffect.a $(STORE_LIBS)
src_effect_libeffect_a_SOURCES = \
	src/effect/apply.c \
	src/effect/codec.c \
	src/effect/prune_effects.c \
	src/effect/spill_removals.c
src_effect_libeffect_a_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/src/effect
