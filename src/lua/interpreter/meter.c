/* Counts a script's instructions and memory, so that all nodes stop it at the same place.
 *
 * A stop is raised as lack of memory, for which Lua calls no handler. `pcall` returns, and the next instruction raises
 * it again. Nothing is raised from the functions of Lua's API that Rust calls.
 */

#include "lua.h"

#include "ldo.h"

/* Instructions between two looks at whether a script is killed. */
#define SLICE 100000
#define IDLE {.slice = INT64_MAX, .bytes_left = INT64_MAX}

_Thread_local struct Meter meter = IDLE;

void meter_begin(int64_t instructions, int64_t bytes, int credits_freed, int is_killable) {
    meter = (struct Meter){
        .reserve = instructions,
        .bytes_left = bytes,
        .is_running = 1,
        .is_killable = is_killable,
        .credits_freed = credits_freed,
        .last_ordinal = LASTING_ORDINAL,
    };
}

/* The first reason counts; a panic must be heard of in any case. */
void meter_stop(enum Stop why) {
    if (meter.stop == STOP_NONE || why == STOP_PANIC) meter.stop = why;
    meter.slice = -1;
    meter.reserve = 0;
}

static int is_stopped(void) {
    if (is_spent()) meter_stop(STOP_INSTRUCTIONS);
    return meter.stop != STOP_NONE;
}

enum Stop meter_end(int64_t *instructions_left) {
    *instructions_left = is_stopped() ? 0 : meter.slice + meter.reserve;
    enum Stop stop = meter.stop;
    meter = (struct Meter)IDLE;
    return stop;
}

/* Begins the next slice, or raises. It may move the stack and collect garbage. */
void meter_check(lua_State *L) {
    if (!is_stopped() && meter.is_killable && is_killed(L)) meter_stop(STOP_KILLED);
    if (is_stopped()) luaD_throw(L, LUA_ERRMEM);
    int64_t left = meter.slice + meter.reserve;
    meter.slice = left < SLICE ? left : SLICE;
    meter.reserve = left - meter.slice;
}

/* Raises unless the script may go on and allocate so much. */
void meter_reserve(lua_State *L, size_t bytes) {
    if (!is_stopped() && bytes > (size_t)meter.bytes_left) meter_stop(STOP_MEMORY);
    if (is_stopped()) luaD_throw(L, LUA_ERRMEM);
}

/* The allocation that exceeds the limit succeeds. Except for joined strings, it at most doubles what is there. */
void meter_allocate(size_t old_bytes, size_t new_bytes) {
    if (new_bytes < old_bytes && !meter.credits_freed) return;
    meter.bytes_left -= (int64_t)new_bytes - (int64_t)old_bytes;
    if (meter.bytes_left < 0 && !is_stopped()) meter_stop(STOP_MEMORY);
}
