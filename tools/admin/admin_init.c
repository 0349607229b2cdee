#include "tools/admin/admin_init.h"

#include "consensus/cluster/datadir.h"
#include "engine/base/env_posix.h"
#include "engine/store/store.h"
#include "tools/admin/admin_direct.h"
#include "tools/admin/admin_options.h"
#include "tools/common/advice.h"
#include "tools/control/wire/json.h"

static enum vs_err create(const char *dir, struct store_report *report)
{
	struct store_config config = {.cache_bytes = STORE_CACHE_DEFAULT, .create = true};
	struct admin_direct *direct;
	struct store *store;
	enum vs_err err = env_posix_open(dir, true, &config.env);

	if (err)
		return err;
	err = datadir_check_standalone(config.env, report->text, sizeof report->text);
	if (!err)
		err = store_open(&config, report, &store);
	if (!err)
		err = store_close(store);
	env_posix_close(config.env);
	if (err || !report->created)
		return err;
	/* The first to open the file system makes its root, and owns it. */
	err = admin_direct_open(dir, false, NULL, &direct, report->text, sizeof report->text);
	return err ? err : admin_direct_close(direct);
}

enum admin_exit admin_init(struct admin_client *c, int argc, char **argv)
{
	struct store_report report = {0};
	enum admin_exit rc;
	enum vs_err err;

	if (admin_usage(c, &argc, &argv, NULL, 1, 1,
			"init DATA_DIR   create a store there, unless it has one", &rc))
		return rc;
	if (admin_refuses_mount(argv[0]))
		return ADMIN_UNREACHABLE;
	err = create(argv[0], &report);
	if (err == VS_ERR_LOCKED)
		admin_say("%s is in use; stop its daemon first", argv[0]);
	else if (err)
		admin_say("%s: %s%s", argv[0], *report.text ? report.text : vs_err_text(err),
			  advice(err));
	else if (c->json)
		json_line(stdout, json_pack("{sb}", "changed", report.created));
	else
		puts(report.created ? "created the store" : "kept the existing store");
	return err ? ADMIN_FAILED : ADMIN_OK;
}
