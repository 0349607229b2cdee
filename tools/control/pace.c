#include "tools/control/pace.h"

#define REST_NS_MIN 1000000u /* a shorter sleep takes far longer than requested */
#define REST_NS_MAX 50000000u

struct work_pace work_pace_begin(uint64_t index, uint64_t now_ns)
{
	return (struct work_pace){.index = index, .worked_from_ns = now_ns};
}

uint64_t work_pace_rest_ns(struct work_pace *p, uint64_t index, uint64_t now_ns)
{
	uint64_t rest_ns;

	if (index != p->index)
		p->busy_until_ns = now_ns + PACE_QUIET_NS;
	p->index = index;
	if (now_ns < p->worked_from_ns + REST_NS_MIN)
		return 0;
	rest_ns = now_ns < p->busy_until_ns ? now_ns - p->worked_from_ns : 0;
	rest_ns = rest_ns < REST_NS_MAX ? rest_ns : REST_NS_MAX;
	p->worked_from_ns = now_ns + rest_ns;
	return rest_ns;
}
