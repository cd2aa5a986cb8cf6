"""Tests the rule for disturbed runs: python3 -m unittest discover -s bench"""
import os
import pathlib
import tempfile
import unittest

import quiet


class Rule(unittest.TestCase):
    def test_limits(self) -> None:
        start = quiet.Sample(0, 0, 0, 0)
        self.assertEqual(quiet.disturbance(start, quiet.Sample(10, 20, 2, 2.5)), "")
        self.assertEqual(quiet.disturbance(start, quiet.Sample(10, 20, 2.2, 0)), "steal time 11%")
        self.assertEqual(quiet.disturbance(start, quiet.Sample(10, 20, 0, 2.6)), "other programs used 0.26 cores")
        self.assertEqual(quiet.disturbance(start, quiet.Sample(10, 20, 0, 9), own_clusters=False), "")

    def test_clusters_and_kernel_are_no_other_load(self) -> None:
        processes = {1: (0, 0, 3), 2: (0, quiet.KERNEL_THREAD, 100), 10: (1, 0, 100), 11: (10, 0, 100), 9: (11, 0, 100), 20: (1, 0, 4)}
        with tempfile.TemporaryDirectory() as proc:
            pathlib.Path(proc, "stat").write_text("cpu  10 0 0 20 0 0 0 5 99 0\n")
            pathlib.Path(proc, "30").mkdir()  # has just ended
            for pid, (parent, flags, ticks) in processes.items():
                pathlib.Path(proc, str(pid)).mkdir()
                pathlib.Path(proc, str(pid), "stat").write_text(f"{pid} (a) b) S {parent} 1 1 0 -1 {flags} 0 0 0 0 {ticks} 0 {ticks} 0 20")
            sample = quiet.Sample.now(proc, script=10)
        self.assertEqual([round(n * os.sysconf("SC_CLK_TCK")) for n in (sample.total, sample.steal, sample.other)], [35, 5, 14])

    def test_replacements_are_bounded(self) -> None:
        def numbers(disturbed: set[int], spare: float) -> tuple[list[int], list[int]]:
            return quiet.pairs(lambda i: (i, i in disturbed), 3, quiet.Spare(spare))

        self.assertEqual(numbers(set(), 1000), ([1, 2, 3], []))
        self.assertEqual(numbers({2, 4}, 1000), ([1, 3, 5], [2, 4]))
        self.assertEqual(numbers(set(range(99)), 1000), ([], [1, 2, 3, 4, 5, 6]))
        self.assertEqual(numbers({2}, 0), ([1, 3], [2]))
        self.assertEqual(numbers({1, 2}, 1e-12), ([3, 4], [1, 2]))

    def test_a_row_without_time_gets_one_pair_that_counts(self) -> None:
        self.assertEqual(quiet.pairs(lambda i: (i, i == 1), 3, quiet.Spare(1000), until=0), ([2], [1]))
