/* With LD_PRELOAD, adds SHIFT seconds to the system's clock for one program and its children. */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time)
{
	int result = syscall(SYS_clock_gettime, clock, time);

	if (clock == CLOCK_REALTIME)
		time->tv_sec += SHIFT;
	return result;
}
