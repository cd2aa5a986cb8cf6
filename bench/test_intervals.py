import unittest

import intervals


def report(started: str, warmup: float, seconds: float, rates: tuple[int, ...] = ()) -> dict:
    return {
        "loadStarted": f"2030-01-01T00:00:{started}Z",
        "load": {"warmupSeconds": warmup},
        "result": {"seconds": seconds},
        "intervals": [{"endSeconds": i, "recordsPerSecond": r} for i, r in enumerate(rates, 1)],
    }


class RateDuring(unittest.TestCase):
    bulk = report("10", 1, 4, (9000, 100, 200, 400, 9000))

    def test_counts_only_the_measured_time_of_the_other_run(self) -> None:
        light = report("10.500000001", 1, 2)
        self.assertAlmostEqual(intervals.rate_during(self.bulk, light), (50 + 200 + 200) / 2, 2)

    def test_refuses_a_time_that_the_load_does_not_cover(self) -> None:
        self.assertIsNone(intervals.rate_during(self.bulk, report("08", 1, 2)))
        self.assertIsNone(intervals.rate_during(self.bulk, report("13", 1, 2)))
