"""An import of blocks names the history that it leaves behind."""

from tests.real.harness import Ouro, Story
from tests.real.imports.block_writer import write_block
from tests.real.imports.command import DAY_MS, check_output, iso_time, run_command


def check_block_gaps(story: Story, ouro: Ouro, start: int) -> None:
    """`start` is a midnight that has expired for the tenant `short`."""
    folder = story.folder / "gaps"
    noon, end = start + DAY_MS // 2, start + DAY_MS

    def write(number: int, cluster: str, resolution: int, first: int, last: int = end - 1) -> str:
        name = f"{number:026}"
        thanos = {"labels": {"cluster": cluster}, "downsample": {"resolution": resolution}}
        write_block(folder / name, {(("__name__", "m"),): {first: 1.0, last: 1.0}}, thanos=thanos)
        return name

    def run(*args: str, code: int = 0, tenant: str = "gaps") -> str:
        return run_command(story, "import", ouro.url, "--blocks", folder, "--tenant", tenant, *args, code=code)

    raw = write(0, "eu", 0, start)
    covered = write(1, "eu", 300_000, start)
    story.check("raw blocks cover a downsampled one", covered not in run())

    (folder / "wal").mkdir()
    (folder / "wal/00000000").write_text("samples")
    check_output(story, "a write-ahead log is named", run(code=1), "in no block yet", f"--to {iso_time(end)[:19]}Z")
    run("--to", iso_time(end))
    (folder / "wal/00000000").unlink()

    write(2, "us", 0, noon)
    partial = write(3, "us", 300_000, start)
    check_output(story, "so is half a day of one cluster", run(code=1), partial, 'cluster="us"', "T12:00:00Z", "keep Thanos")
    run("--match", 'm{cluster!="eu"}', code=1)
    story.check("unless it is left out", partial not in run("--match", '{cluster="eu"}') + run("--from", iso_time(noon)))
    check_output(story, "or has expired", run(tenant="short"), f"warning: skipping {partial}")

    (folder / raw / "deletion-mark.json").write_text("{}")
    future = write(4, "eu", 0, 2 * start, 2 * end)
    (folder / "a/b").mkdir(parents=True)
    (folder / partial).rename(folder / "a/b" / partial)
    check_output(story, "deletion marks, far times and deep folders hide nothing", run(code=1), covered, future, f"a/b/{partial}")
