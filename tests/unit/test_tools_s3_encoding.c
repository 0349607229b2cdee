/* test_tools_s3_encoding: the checksums and the texts in the replies of the S3 endpoint. */
#include "tools/s3/server/sum.h"
#include "tools/s3/wire/text.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct sum sum_of(enum sum_kind kind, const char *text)
{
	struct digest d;
	struct summer s;

	summer_init(&s, kind, false);
	summer_add(&s, bytes_of(text, 1));
	summer_add(&s, bytes_text(text + 1));
	assert_true(summer_take(&s, &d));
	summer_fini(&s);
	return d.sum;
}

/* The check values of the catalogue of CRCs. */
static void crcs_are_right_and_combine(void **state)
{
	static const char *const checks[] = {[SUM_CRC32] = "cbf43926",
					     [SUM_CRC32C] = "e3069283",
					     [SUM_CRC64NVME] = "ae8b14860a799888"};

	(void)state;
	for (enum sum_kind kind = SUM_CRC32; kind <= SUM_CRC64NVME; kind++) {
		const struct sum first = sum_of(kind, "1234"), second = sum_of(kind, "56789");
		struct sum whole = sum_of(kind, "123456789"), joined = {.kind = kind};
		uint8_t check[8];

		assert_true(text_from_hex(checks[kind], check, meta_sum_len(kind)));
		assert_memory_equal(whole.value, check, meta_sum_len(kind));
		sum_append_crc(&joined, &first, 4);
		sum_append_crc(&joined, &second, 5);
		assert_memory_equal(joined.value, check, meta_sum_len(kind));
	}
}

static void text_is_escaped_at_any_position(void **state)
{
	struct text t = {0};

	(void)state;
	text_xml(&t, "a", "");
	text_xml(&t, "b", "<x\xc3\xbc&&y\xffz>");
	text_xml_time(&t, "c", INT64_C(86400012999999));
	text_put_url(&t, " x/y++z", "/");
	assert_string_equal(t.p, "<a></a><b>&lt;x\xc3\xbc&amp;&amp;y\xef\xbf\xbdz&gt;</b>"
				 "<c>1970-01-02T00:00:00.012Z</c>%20x/y%2B%2Bz");
	text_fini(&t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(crcs_are_right_and_combine),
		cmocka_unit_test(text_is_escaped_at_any_position),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
